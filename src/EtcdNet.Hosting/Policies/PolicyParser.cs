using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Files;
using EtcdNet.Core.Policies;
using EtcdNet.Runtime;

namespace EtcdNet.Hosting.Policies;

/// <summary>
/// Parses a policy file. Unknown, repeated and empty keys are errors, because ignoring one would silently lift a limit.
/// </summary>
internal sealed class PolicyParser(string path)
{
    private const string Clients = "clients";
    private const string Quotas = "quotas";
    private const string Burst = "burst";
    private const string Unlimited = "unlimited";
    private const long ValueMax = 1L << 60;

    /// <summary>Reads and parses a file.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public static Policy Read(string path) => Parse(FileText.ReadYaml(path), path);

    /// <summary>Parses YAML or JSON text. <paramref name="path"/> is used only in errors.</summary>
    /// <exception cref="ConfigurationException">The text is invalid. The message names the line.</exception>
    public static Policy Parse(string text, string path) => new PolicyParser(path).Root(FileParser.Parse(text, path));

    private Policy Root(FileDocument file)
    {
        if (file.NextLine is { } next)
            throw Error(next, "a policy file has only one document");
        if (file.Root is null or FileScalar { IsNull: true })
            throw Error(1, "the policy file is empty; write {} for no limits");
        // The text is not quoted, because the flag may name the file of a secret by mistake.
        if (file.Root is FileScalar)
            throw Error(file.Root.Line, "expected keys with values; write 'key: value'");
        Dictionary<string, FileNode> keys =
            Keys(file.Root, "the policy", [Policy.DefaultEntry, Policy.AnonymousEntry, Clients, Quotas]);
        ClientLimits defaults = Limits(keys.GetValueOrDefault(Policy.DefaultEntry), Policy.DefaultEntry, new());
        var clients = new Dictionary<string, ClientLimits>(StringComparer.Ordinal);
        if (keys.TryGetValue(Clients, out FileNode? entries))
        {
            foreach ((string name, FileNode entry) in Keys(entries, Clients, known: null))
                clients[name] = Limits(entry, name, defaults);
        }
        return new Policy
        {
            Default = defaults,
            Anonymous = Limits(keys.GetValueOrDefault(Policy.AnonymousEntry), Policy.AnonymousEntry, defaults),
            Clients = clients,
            Quotas = keys.TryGetValue(Quotas, out FileNode? quotas) ? QuotaList(quotas) : [],
        };
    }

    private ClientLimits Limits(FileNode? node, string name, ClientLimits inherited)
    {
        if (node is null)
            return inherited;
        if (node is FileScalar { Text: Unlimited })
            return new ClientLimits();
        if (node is not FileMapping)
            throw Error(node.Line, $"{name}: expected keys with values, or {Unlimited}, but found {Describe(node)}");
        Dictionary<string, FileNode> keys = Keys(
            node, name, [LimitErrors.Requests, Burst, LimitErrors.Bytes, LimitErrors.Watches, LimitErrors.Leases]);
        long? rate = Number(keys, LimitErrors.Requests, least: 1);
        var limits = new ClientLimits
        {
            RequestsPerSecond = rate ?? inherited.RequestsPerSecond,
            Burst = Number(keys, Burst, least: 1) ?? rate ?? inherited.Burst,
            BytesPerSecond = Number(keys, LimitErrors.Bytes, least: 1, isSize: true) ?? inherited.BytesPerSecond,
            Watches = Number(keys, LimitErrors.Watches, least: 0) ?? inherited.Watches,
            Leases = Number(keys, LimitErrors.Leases, least: 0) ?? inherited.Leases,
        };
        return (limits.RequestsPerSecond == Policy.Unlimited) == (limits.Burst == Policy.Unlimited)
            ? limits
            : throw Error(keys[Burst].Line, $"{Burst} and {LimitErrors.Requests} must both be numbers");
    }

    private List<PrefixQuota> QuotaList(FileNode node)
    {
        if (node is not FileList list)
            throw Error(node.Line, $"{Quotas}: expected a list of '- prefix: ...', but found {Describe(node)}");
        List<PrefixQuota> quotas = [];
        var prefixes = new HashSet<string>(StringComparer.Ordinal);
        foreach (FileNode item in list.Items)
        {
            Dictionary<string, FileNode> keys = Keys(item, "a quota", ["prefix", "bytes", "keys"]);
            if (keys.GetValueOrDefault("prefix") is not FileScalar prefix || keys.Count == 1)
                throw Error(item.Line, "a quota needs a prefix, and bytes or keys");
            if (!prefixes.Add(prefix.Text))
                throw Error(prefix.Line, $"the prefix \"{prefix.Text}\" already has a quota");
            quotas.Add(new PrefixQuota(
                prefix.Text, Number(keys, "bytes", least: 0, isSize: true) ?? Policy.Unlimited,
                Number(keys, "keys", least: 0) ?? Policy.Unlimited));
        }
        return quotas;
    }

    private Dictionary<string, FileNode> Keys(FileNode node, string owner, string[]? known)
    {
        if (node is not FileMapping mapping)
            throw Error(node.Line, $"{owner}: expected keys with values, but found {Describe(node)}");
        foreach ((FileKey key, FileKey by) in mapping.Keys.Replaced)
        {
            if (key.Name == by.Name)
                throw Error(by.Line, $"\"{key.Name}\" is already set on line {key.Line}");
        }
        var keys = new Dictionary<string, FileNode>(StringComparer.Ordinal);
        foreach (FileKey key in mapping.Keys.All)
        {
            if (known is not null && Array.IndexOf(known, key.Name) < 0)
                throw Error(
                    key.Line, $"unknown key {TerminalText.Quote(key.Name)}{DidYouMean.Hint(key.Name, known, "")}");
            if (key.Name.Length == 0)
                throw Error(key.Line, $"a client name cannot be empty; use {Policy.AnonymousEntry}");
            if (key.Value is FileScalar { IsNull: true })
                throw Error(key.Line, $"\"{key.Name}\" has no value");
            keys[key.Name] = key.Value;
        }
        return keys;
    }

    private long? Number(Dictionary<string, FileNode> keys, string name, long least, bool isSize = false)
    {
        if (!keys.TryGetValue(name, out FileNode? node))
            return null;
        string text = (node as FileScalar)?.Text ?? "";
        if (text == Unlimited)
            return Policy.Unlimited;
        if (TryParse(text, isSize, out long value) && value >= least)
            return value;
        if (FileValue.TryParseInteger(text, out Int128 whole) && whole >= least && whole <= ValueMax)
            return (long)whole;
        string expected = isSize ? "a size such as 10MiB" : $"a whole number of at least {least}";
        throw Error(node.Line, $"{name}: expected {expected}, or {Unlimited}, but found {Describe(node)}");
    }

    private static bool TryParse(string text, bool isSize, out long value)
    {
        value = 0;
        int digits = 0;
        while (digits < text.Length && (char.IsAsciiDigit(text[digits]) || text[digits] == '.'))
            digits++;
        long factor = digits == text.Length ? 1 : isSize ? FactorOf(text[digits..].Trim()) : 0;
        // The point in 1.000KB probably separates thousands.
        bool mayHaveFraction = factor > 1 && !text.AsSpan(0, digits).EndsWith(".000");
        NumberStyles style = mayHaveFraction ? NumberStyles.AllowDecimalPoint : NumberStyles.None;
        if (factor == 0
            || !decimal.TryParse(text.AsSpan(0, digits), style, CultureInfo.InvariantCulture, out decimal number)
            || number > ValueMax / factor)
        {
            return false;
        }
        value = (long)(number * factor);
        return true;
    }

    private static long FactorOf(string unit) => unit.ToUpperInvariant() switch
    {
        "B" => 1,
        "KB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        "TB" => 1_000_000_000_000,
        "KIB" or "KI" => 1L << 10,
        "MIB" or "MI" => 1L << 20,
        "GIB" or "GI" => 1L << 30,
        "TIB" or "TI" => 1L << 40,
        _ => 0,
    };

    private static string Describe(FileNode node) => node switch
    {
        FileScalar scalar => TerminalText.Quote(scalar.Text),
        FileList => "a list",
        _ => "keys with values",
    };

    private ConfigurationException Error(long line, string message) => new($"{path}: line {line}: {message}");
}
