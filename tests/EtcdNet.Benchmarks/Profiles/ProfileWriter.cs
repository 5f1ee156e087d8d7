using System.IO.Compression;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>
/// Writes the profile that the native compiler reads with <c>--mibc</c>. It is an assembly whose IL never runs and only
/// lists methods and their counters. Its <c>AssemblyDictionary</c> method references one method for each assembly of
/// the program.
/// </summary>
internal sealed class ProfileWriter
{
    private const int TypeValue = 3;
    private const int MethodValue = 4;
    private const int Unknown = 1;
    private const int AllFields = 0xF;

    private readonly MetadataBuilder _metadata = new();
    private readonly MethodBodyStreamEncoder _bodies = new(new BlobBuilder());
    private readonly SortedDictionary<string, InstructionEncoder> _groups = new(StringComparer.Ordinal);
    private readonly HashSet<(string Name, int CodeBytes)> _seen = [];
    private readonly ReferenceWriter _references;

    public ProfileWriter(ProgramMetadata program) => _references = new ReferenceWriter(_metadata, program);

    /// <summary>Methods written so far.</summary>
    public int Count { get; private set; }

    /// <summary>Adds a method, unless it is a duplicate or has no match in the program.</summary>
    public void Add(MethodProfile profile)
    {
        if (!_seen.Add((profile.Name, profile.CodeBytes)))
            return;
        foreach ((EntityHandle method, string assembly) in _references.Methods(profile))
        {
            Add(method, assembly, profile.Probes);
            Count++;
        }
    }

    /// <summary>Writes the file.</summary>
    public void Save(string path)
    {
        var dictionary = new InstructionEncoder(new BlobBuilder());
        int row = 0;
        foreach ((string assembly, InstructionEncoder code) in _groups)
        {
            dictionary.LoadString(_metadata.GetOrAddUserString($"{assembly};"));
            dictionary.OpCode(ILOpCode.Ldtoken);
            dictionary.Token(MetadataTokens.MethodDefinitionHandle(++row));
            dictionary.OpCode(ILOpCode.Pop);
            AddMethod($"Assemblies_{assembly}", code);
        }
        AddMethod("AssemblyDictionary", dictionary);
        AddModule(Path.GetFileName(path));
        var image = new BlobBuilder();
        new ManagedPEBuilder(new PEHeaderBuilder(imageCharacteristics: Characteristics.Dll), new MetadataRootBuilder(_metadata), _bodies.Builder).Serialize(image);
        using var archive = new ZipArchive(File.Create(path), ZipArchiveMode.Create);
        using Stream file = archive.CreateEntry($"{Path.GetFileName(path)}.dll", CompressionLevel.SmallestSize).Open();
        image.WriteContentTo(file);
    }

    private void Add(EntityHandle method, string assembly, IReadOnlyList<Probe> probes)
    {
        if (!_groups.TryGetValue(assembly, out InstructionEncoder code))
            _groups[assembly] = code = new InstructionEncoder(new BlobBuilder());
        code.OpCode(ILOpCode.Ldtoken);
        code.Token(method);
        code.LoadString(_metadata.GetOrAddUserString("InstrumentationDataStart"));
        foreach (Probe probe in probes)
            Write(code, probe);
        code.LoadString(_metadata.GetOrAddUserString("InstrumentationDataEnd"));
        code.OpCode(ILOpCode.Pop);
    }

    private void AddMethod(string name, InstructionEncoder code)
    {
        var signature = new BlobBuilder();
        new BlobEncoder(signature).MethodSignature().Parameters(0, static result => result.Void(), static _ => { });
        _metadata.AddMethodDefinition(
            MethodAttributes.Public | MethodAttributes.Static, MethodImplAttributes.IL, _metadata.GetOrAddString(name), _metadata.GetOrAddBlob(signature),
            _bodies.AddMethodBody(code), MetadataTokens.ParameterHandle(1));
    }

    private void AddModule(string name)
    {
        _metadata.AddModule(0, _metadata.GetOrAddString(name), _metadata.GetOrAddGuid(Guid.Empty), default, default);
        _metadata.AddAssembly(_metadata.GetOrAddString(name), new Version(0, 0, 0, 0), default, default, default, AssemblyHashAlgorithm.None);
        _metadata.AddTypeDefinition(default, default, _metadata.GetOrAddString("<Module>"), default, MetadataTokens.FieldDefinitionHandle(1), MetadataTokens.MethodDefinitionHandle(1));
    }

    private void Write(InstructionEncoder code, Probe probe)
    {
        foreach (int number in (ReadOnlySpan<int>)[AllFields, probe.Offset, probe.Kind, probe.Values.Count, probe.Other])
            code.LoadConstantI4(number);
        foreach (object? value in probe.Values)
            Write(code, probe.ValueKind, value);
    }

    private void Write(InstructionEncoder code, int kind, object? value)
    {
        if (kind is TypeValue && value is string name && _references.Type(name) is { } type)
        {
            code.OpCode(ILOpCode.Ldtoken);
            code.Token(type);
        }
        else if (kind is TypeValue or MethodValue)
        {
            code.LoadConstantI4(value is null ? 0 : Unknown);
        }
        else if ((long)value! is var number && number == (int)number)
        {
            code.LoadConstantI4((int)number);
        }
        else
        {
            code.LoadConstantI8((long)value);
        }
    }
}
