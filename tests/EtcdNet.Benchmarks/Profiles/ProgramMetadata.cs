using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>A type definition in one of the program's assemblies.</summary>
internal sealed record DefinedType(string Assembly, MetadataReader Reader, PEReader File, TypeDefinitionHandle Handle)
{
    private TypeDefinition Definition => Reader.GetTypeDefinition(Handle);

    /// <summary>Whether signatures encode the type as a value type.</summary>
    public bool IsValue
    {
        get
        {
            EntityHandle parent = Definition.BaseType;
            string name = parent.Kind switch
            {
                _ when parent.IsNil => "", // an interface
                HandleKind.TypeReference => Reader.GetString(Reader.GetTypeReference((TypeReferenceHandle)parent).Name),
                HandleKind.TypeDefinition => Reader.GetString(Reader.GetTypeDefinition((TypeDefinitionHandle)parent).Name),
                _ => "",
            };
            return name == "Enum" || (name == "ValueType" && Reader.GetString(Definition.Name) != "Enum");
        }
    }

    /// <summary>Returns the methods with the given name and IL size.</summary>
    public IEnumerable<MethodDefinition> Methods(string name, int codeBytes)
    {
        foreach (MethodDefinitionHandle handle in Definition.GetMethods())
        {
            MethodDefinition method = Reader.GetMethodDefinition(handle);
            if (Reader.StringComparer.Equals(method.Name, name) && method.RelativeVirtualAddress != 0
                && File.GetMethodBody(method.RelativeVirtualAddress).GetILReader().Length == codeBytes)
                yield return method;
        }
    }
}

/// <summary>Types and methods of the assemblies that the native compiler reads.</summary>
internal sealed class ProgramMetadata : IDisposable
{
    private readonly List<PEReader> _files = [];
    private readonly Dictionary<string, List<DefinedType>> _types = [];

    public ProgramMetadata(IEnumerable<string> assemblies)
    {
        foreach (string path in assemblies)
        {
            var file = new PEReader(File.OpenRead(path));
            _files.Add(file);
            if (file.HasMetadata)
                Add(file);
        }
    }

    /// <summary>Returns all types with the given name. Nested type names use a plus sign.</summary>
    public IReadOnlyList<DefinedType> Find(string name, string? assembly = null) =>
        !_types.TryGetValue(name, out List<DefinedType>? found) ? []
        : assembly is null ? found : found.FindAll(type => type.Assembly == assembly);

    public void Dispose() => _files.ForEach(static file => file.Dispose());

    private void Add(PEReader file)
    {
        MetadataReader reader = file.GetMetadataReader();
        string assembly = reader.GetString(reader.GetAssemblyDefinition().Name);
        foreach (TypeDefinitionHandle handle in reader.TypeDefinitions)
        {
            string name = NameOf(reader, handle);
            if (!_types.TryGetValue(name, out List<DefinedType>? list))
                _types[name] = list = [];
            list.Add(new DefinedType(assembly, reader, file, handle));
        }
    }

    private static string NameOf(MetadataReader reader, TypeDefinitionHandle handle)
    {
        TypeDefinition type = reader.GetTypeDefinition(handle);
        string name = reader.GetString(type.Name);
        if (!type.GetDeclaringType().IsNil)
            return $"{NameOf(reader, type.GetDeclaringType())}+{name}";
        return type.Namespace.IsNil ? name : $"{reader.GetString(type.Namespace)}.{name}";
    }
}
