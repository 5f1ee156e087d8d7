using System.Collections.Immutable;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>Writes references to types and methods of a program into the metadata of a profile.</summary>
internal sealed class ReferenceWriter(MetadataBuilder output, ProgramMetadata program)
{
    /// <summary>
    /// The placeholder for reference types in shared generic code. The compiler expects it in an assembly that does not
    /// exist.
    /// </summary>
    private const string Canon = "System.__Canon";

    private static readonly Dictionary<string, SignatureTypeCode> _primitives = Enum.GetValues<PrimitiveTypeCode>()
        .ToDictionary(static code => $"System.{code}", static code => (SignatureTypeCode)code);

    private readonly Dictionary<string, AssemblyReferenceHandle> _assemblies = [];
    private readonly Dictionary<(string Assembly, string Name), TypeReferenceHandle> _types = [];
    private readonly Dictionary<string, EntityHandle?> _names = [];

    /// <summary>
    /// Resolves a type name with its type arguments. Returns null unless exactly one assembly defines the type.
    /// </summary>
    public EntityHandle? Type(string name)
    {
        if (_names.TryGetValue(name, out EntityHandle? known))
            return known;
        return _names[name] = TypeName.TryParse(name, out TypeName? parsed) ? Type(parsed, null) : null;
    }

    /// <summary>
    /// Returns the methods that match the profile's name and IL size. Shared source can match in several assemblies.
    /// Ambiguous overloads are skipped.
    /// </summary>
    public IEnumerable<(EntityHandle Method, string Assembly)> Methods(MethodProfile profile)
    {
        foreach ((string type, string name) in profile.Splits())
        {
            if (!TypeName.TryParse(type, out TypeName? owner) || owner.IsArray || program.Find(Definition(owner).FullName) is not { Count: > 0 } types)
                continue;
            foreach (DefinedType candidate in types)
            {
                if (candidate.Methods(name, profile.CodeBytes).Take(2).ToArray() is [var only] && Type(owner, candidate) is { } parent)
                    yield return (Method(parent, candidate, only), candidate.Assembly);
            }
            yield break;
        }
    }

    /// <summary>Returns a reference to a type that another assembly defines or references.</summary>
    public TypeReferenceHandle Type(MetadataReader reader, string assembly, EntityHandle handle)
    {
        if (handle.Kind == HandleKind.TypeDefinition)
        {
            TypeDefinition type = reader.GetTypeDefinition((TypeDefinitionHandle)handle);
            EntityHandle scope = type.GetDeclaringType().IsNil ? Assembly(assembly) : Type(reader, assembly, type.GetDeclaringType());
            return Add(scope, type.Namespace.IsNil ? "" : reader.GetString(type.Namespace), reader.GetString(type.Name));
        }
        TypeReference reference = reader.GetTypeReference((TypeReferenceHandle)handle);
        EntityHandle outer = reference.ResolutionScope.Kind switch
        {
            HandleKind.AssemblyReference => Assembly(reader.GetString(reader.GetAssemblyReference((AssemblyReferenceHandle)reference.ResolutionScope).Name)),
            HandleKind.TypeReference => Type(reader, assembly, reference.ResolutionScope),
            _ => Assembly(assembly),
        };
        return Add(outer, reference.Namespace.IsNil ? "" : reader.GetString(reference.Namespace), reader.GetString(reference.Name));
    }

    private static TypeName Definition(TypeName name) => name.IsConstructedGenericType ? name.GetGenericTypeDefinition() : name;

    private EntityHandle Method(EntityHandle parent, DefinedType owner, MethodDefinition definition)
    {
        var signature = new BlobBuilder();
        BlobReader source = owner.Reader.GetBlobReader(definition.Signature);
        new SignatureCopier(owner, this, signature).CopyMethod(ref source);
        EntityHandle method = output.AddMemberReference(parent, output.GetOrAddString(owner.Reader.GetString(definition.Name)), output.GetOrAddBlob(signature));
        int arguments = definition.GetGenericParameters().Count;
        return arguments == 0 ? method : Shared(method, arguments);
    }

    private EntityHandle Shared(EntityHandle method, int arguments)
    {
        var blob = new BlobBuilder();
        GenericTypeArgumentsEncoder list = new BlobEncoder(blob).MethodSpecificationSignature(arguments);
        for (int i = 0; i < arguments; i++)
            list.AddArgument().Type(CanonType(), isValueType: false);
        return output.AddMethodSpecification(method, output.GetOrAddBlob(blob));
    }

    private EntityHandle? Type(TypeName name, DefinedType? definition)
    {
        if (name.IsSimple && name.FullName != Canon && (definition ?? Find(name)) is { } simple)
            return Type(simple.Reader, simple.Assembly, simple.Handle);
        var blob = new BlobBuilder();
        return TryEncode(new BlobEncoder(blob).TypeSpecificationSignature(), name, definition) ? output.AddTypeSpecification(output.GetOrAddBlob(blob)) : null;
    }

    private bool TryEncode(SignatureTypeEncoder encoder, TypeName name, DefinedType? definition = null)
    {
        if (name.FullName == Canon)
        {
            encoder.Type(CanonType(), isValueType: false);
            return true;
        }
        if (_primitives.TryGetValue(name.FullName, out SignatureTypeCode primitive))
        {
            encoder.Builder.WriteByte((byte)primitive);
            return true;
        }
        if (name.IsSZArray)
            return TryEncode(encoder.SZArray(), name.GetElementType());
        if (name.IsPointer || name.IsByRef || name.IsArray || (definition ?? Find(name)) is not { } type)
            return false;
        TypeReferenceHandle reference = Type(type.Reader, type.Assembly, type.Handle);
        if (!name.IsConstructedGenericType)
        {
            encoder.Type(reference, type.IsValue);
            return true;
        }
        ImmutableArray<TypeName> arguments = name.GetGenericArguments();
        GenericTypeArgumentsEncoder list = encoder.GenericInstantiation(reference, arguments.Length, type.IsValue);
        return arguments.All(argument => TryEncode(list.AddArgument(), argument));
    }

    private DefinedType? Find(TypeName name) =>
        program.Find(Definition(name).FullName, name.AssemblyName?.Name) is [var only] ? only : null;

    private TypeReferenceHandle CanonType() => Add(Assembly("System.Private.Canon"), "System", "__Canon");

    private AssemblyReferenceHandle Assembly(string name)
    {
        if (!_assemblies.TryGetValue(name, out AssemblyReferenceHandle handle))
            _assemblies[name] = handle = output.AddAssemblyReference(output.GetOrAddString(name), new Version(0, 0, 0, 0), default, default, default, default);
        return handle;
    }

    private TypeReferenceHandle Add(EntityHandle scope, string space, string name)
    {
        (string, string) key = ($"{scope.Kind}{MetadataTokens.GetRowNumber(scope)}", $"{space}.{name}");
        if (!_types.TryGetValue(key, out TypeReferenceHandle handle))
            _types[key] = handle = output.AddTypeReference(scope, space == "" ? default : output.GetOrAddString(space), output.GetOrAddString(name));
        return handle;
    }
}
