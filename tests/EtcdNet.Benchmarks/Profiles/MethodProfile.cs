namespace EtcdNet.Benchmarks.Profiles;

/// <summary>The PGO data of one method, as the runtime writes it with <c>DOTNET_WritePGOData</c>.</summary>
/// <param name="Name">
/// The class name with type arguments but without assemblies, then the method name without type arguments.
/// </param>
/// <param name="CodeBytes">The IL size, which distinguishes overloads.</param>
/// <param name="Probes">The counters.</param>
internal sealed record MethodProfile(string Name, int CodeBytes, IReadOnlyList<Probe> Probes)
{
    private const string Header = "@@@ ";
    private const string NameField = "MethodName: ";

    /// <summary>The sum of the method's counters.</summary>
    public long Weight => Probes.Where(static probe => probe.IsCount).Sum(static probe => (long)probe.Values[0]!);

    /// <summary>
    /// Returns the possible splits of the name into type and method, most likely first. The split is ambiguous because
    /// explicit implementations include the interface name and constructors start with a dot.
    /// </summary>
    public IEnumerable<(string Type, string Method)> Splits()
    {
        int depth = 0;
        for (int i = Name.Length - 1; i > 0; i--)
        {
            if (Name[i] is '>' or ']')
                depth++;
            else if (Name[i] is '<' or '[')
                depth--;
            else if (Name[i] == '.' && depth == 0 && Name[i - 1] != '.')
                yield return (Name[..i], Name[(i + 1)..]);
        }
    }

    /// <summary>Reads all methods from a PGO data file.</summary>
    public static IEnumerable<MethodProfile> Read(TextReader text)
    {
        string? line = text.ReadLine();
        while (line is not null)
        {
            if (!line.StartsWith(Header, StringComparison.Ordinal))
            {
                line = text.ReadLine();
                continue;
            }
            string[] fields = line.Split(' ');
            int codeBytes = Convert.ToInt32(fields[6], 16);
            string name = (text.ReadLine() ?? "")[NameField.Length..];
            _ = text.ReadLine(); // the signature
            var probes = new List<Probe>();
            while ((line = text.ReadLine()) is not null && Probe.TryRead(line, text) is { } probe)
                probes.Add(probe);
            yield return new MethodProfile(name, codeBytes, probes);
        }
    }
}

/// <summary>A counter, or a sample of the types seen at a call site.</summary>
/// <param name="Kind">The runtime's instrumentation kind.</param>
/// <param name="Offset">The IL offset.</param>
/// <param name="Other">The branch target.</param>
/// <param name="Values">Numbers or type names; null for an empty slot.</param>
internal sealed record Probe(int Kind, int Offset, int Other, IReadOnlyList<object?> Values)
{
    private const int Number = 1;
    private const int TypeName = 3;
    private const int MethodName = 4;

    private const string Schema = "Schema ";

    /// <summary>The type of the values, stored in the low bits of the kind.</summary>
    public int ValueKind => Kind & 0xF;

    /// <summary>Whether the probe counts how often a code path ran.</summary>
    public bool IsCount => ValueKind == Number && Values.Count == 1;

    /// <summary>Reads a probe. Returns null if the line does not start one.</summary>
    public static Probe? TryRead(string line, TextReader text)
    {
        if (!line.StartsWith(Schema, StringComparison.Ordinal))
            return null;
        string[] fields = line.Split(' ');
        int kind = int.Parse(fields[2], System.Globalization.CultureInfo.InvariantCulture);
        object?[] values = new object?[int.Parse(fields[6], System.Globalization.CultureInfo.InvariantCulture)];
        for (int i = 0; i < values.Length; i++)
            values[i] = ReadValue(kind & 0xF, text.ReadLine() ?? "");
        return new Probe(kind, Convert.ToInt32(fields[4], System.Globalization.CultureInfo.InvariantCulture), unchecked((int)long.Parse(fields[8], System.Globalization.CultureInfo.InvariantCulture)), values);
    }

    private static object? ReadValue(int kind, string line) => kind switch
    {
        TypeName or MethodName => line[(line.IndexOf(' ', StringComparison.Ordinal) + 1)..] is var name and not "NULL" ? name : null,
        _ => line.Split(' ') is [var low, var high]
            ? long.Parse(low, System.Globalization.CultureInfo.InvariantCulture) | long.Parse(high, System.Globalization.CultureInfo.InvariantCulture) << 32
            : long.Parse(line, System.Globalization.CultureInfo.InvariantCulture),
    };
}
