using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;
using YamlDotNet.RepresentationModel;

namespace EtcdNet.Cluster.Tests.Deployment;

/// <summary>Reads the files in the repository's <c>docker/</c> directory.</summary>
internal static partial class DockerFolder
{
    private static string Root { get; } = Path.Combine(Directory.GetParent(ServerTarget.Artifacts())!.FullName, "docker");

    public static string PathOf(string name) => Path.Combine(Root, name);

    public static string Read(string name) => File.ReadAllText(PathOf(name));

    /// <summary>
    /// Returns the variables that a compose file uses and their defaults, which can depend on other variables. A
    /// variable that acts as a switch defaults to empty, even if another use has a fallback value.
    /// </summary>
    public static IEnumerable<(string Name, string Default)> VariablesOf(string name, IReadOnlyDictionary<string, string>? values = null)
    {
        var uses = new List<(string Name, string Default, bool IsSwitch)>();
        Interpolate(Read(name), values ?? new Dictionary<string, string>(), uses.Add);
        string[] switches = [.. uses.Where(static use => use.IsSwitch).Select(static use => use.Name)];
        // A variable that is passed through empty in one place has the default that it gets in another.
        string[] withDefault = [.. uses.Where(static use => use.Default.Length > 0).Select(static use => use.Name)];
        bool Counts((string Name, string Default, bool IsSwitch) use) =>
            switches.Contains(use.Name) ? use.IsSwitch : use.Default.Length > 0 || !withDefault.Contains(use.Name);
        return uses.Where(Counts).Select(static use => (use.Name, use.Default)).Distinct();
    }

    /// <summary>Returns the variables that the Dockerfile sets for the server and for etcdctl.</summary>
    public static Dictionary<string, string> ImageEnvironment() => ImageVariable().Matches(Read("Dockerfile"))
        .ToDictionary(static match => match.Groups[1].Value, static match => match.Groups[2].Value);

    /// <summary>Parses a compose file, using the given variable values and the defaults for the rest.</summary>
    public static YamlMappingNode Compose(string name, IReadOnlyDictionary<string, string> values)
    {
        string text = Interpolate(Read(name), values, static _ => { });
        Assert.DoesNotContain("${", text, StringComparison.Ordinal);
        var yaml = new YamlStream();
        yaml.Load(new StringReader(text));
        return (YamlMappingNode)yaml.Documents.Single().RootNode;
    }

    /// <summary>Returns the node at a path, following YAML merge keys (<c>&lt;&lt;</c>).</summary>
    public static YamlNode Under(this YamlNode node, params string[] path) => path.Aggregate(node, static (at, name) => ((YamlMappingNode)at).Merged()[name]);

    /// <summary>Returns the fields of a mapping, including merged fields.</summary>
    public static Dictionary<string, YamlNode> Merged(this YamlMappingNode mapping)
    {
        var fields = mapping.Children.TryGetValue("<<", out YamlNode? basis) ? ((YamlMappingNode)basis).Merged() : [];
        foreach (var (name, value) in mapping.Children.Where(static entry => entry.Key.ToString() != "<<"))
            fields[name.ToString()] = value;
        return fields;
    }

    /// <summary>
    /// Substitutes variables innermost first, as Compose does, because a default can contain variables.
    /// </summary>
    private static string Interpolate(string text, IReadOnlyDictionary<string, string> values, Action<(string Name, string Default, bool IsSwitch)> used)
    {
        while (Variable().Match(text) is { Success: true } match)
        {
            var (name, isSwitch, other) = (match.Groups[1].Value, match.Groups[2].Value == "+", match.Groups[3].Value);
            used((name, isSwitch ? "" : other, isSwitch));
            string value = values.GetValueOrDefault(name, "");
            text = text[..match.Index] + (isSwitch == value.Length > 0 ? other : value) + text[(match.Index + match.Length)..];
        }

        return text;
    }

    [GeneratedRegex(@"\$\{([A-Z_0-9]+):([-+])([^${}]*)\}")]
    private static partial Regex Variable();

    [GeneratedRegex(@"^ +(ETCD[A-Z_]+)=(\S+)", RegexOptions.Multiline)]
    private static partial Regex ImageVariable();
}
