using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace EtcdNet.Conformance.Configuration;

/// <summary>
/// Generates random configurations of about ten settings, given as flags, environment variables, both, or a file. One
/// in five has a single possibly invalid value, so the cause of a rejection is unambiguous.
/// </summary>
internal sealed partial class CaseGenerator(Random random)
{
    private const int SettingsMax = 16;

    private static readonly Dictionary<string, string> s_urls = new()
    {
        ["name"] = "n1",
        ["listen-client-urls"] = "http://127.0.0.1:{client}",
        ["advertise-client-urls"] = "http://127.0.0.1:{client}",
        ["listen-peer-urls"] = "http://127.0.0.1:{peer}",
        ["initial-advertise-peer-urls"] = "http://127.0.0.1:{peer}",
        ["initial-cluster"] = "n1=http://127.0.0.1:{peer}",
    };

    /// <summary>Generates the case with the given number.</summary>
    public ConfigurationCase Next(int number)
    {
        string name = $"generated {number}";
        return random.Next(3) == 0 ? InFile(name) : OnCommandLine(name);
    }

    private ConfigurationCase InFile(string name)
    {
        var file = new StringBuilder();
        foreach ((string key, string value) in s_urls)
            file.Append(key).Append(": ").AppendLine(random.Next(2) == 0 ? value : $"\"{value}\"");
        foreach ((Setting setting, string value) in Draw(Setting.All.Where(static setting => setting.Form != FileForm.None)))
            file.Append(setting.Name).Append(": ").AppendLine(InForm(setting.Form, value));
        return new ConfigurationCase(name) { Runs = false, Arguments = ["--config-file=etcd.yml"], File = file.ToString() };
    }

    private ConfigurationCase OnCommandLine(string name)
    {
        // Use only flags, only environment variables, or a mix.
        int flags = random.Next(3) * 50;
        var arguments = new List<string>();
        var environment = new Dictionary<string, string>();
        foreach ((string key, string value) in s_urls.Select(static pair => (pair.Key, pair.Value)).Concat(Draw(Setting.All).Select(static drawn => (drawn.Setting.Name, drawn.Value))))
        {
            if (random.Next(100) >= flags)
                environment["ETCD_" + key.Replace('-', '_').ToUpperInvariant()] = value;
            else if (value is "true" or "false" || random.Next(2) == 0)
                arguments.Add($"{(random.Next(8) == 0 ? "-" : "--")}{key}={value}");
            else
                arguments.AddRange([$"--{key}", value]);
        }
        return new ConfigurationCase(name) { Runs = false, Arguments = arguments, Environment = environment };
    }

    private IEnumerable<(Setting Setting, string Value)> Draw(IEnumerable<Setting> among)
    {
        Setting[] settings = [.. among];
        random.Shuffle(settings);
        Setting[] chosen = settings[..random.Next(1, SettingsMax)];
        Setting? wrong = random.Next(5) == 0 ? chosen.FirstOrDefault(static setting => setting.Bad.Length > 0) : null;
        return [.. chosen.Select(setting => (setting, Of(setting == wrong ? setting.Bad : setting.Good)))];
    }

    private string Of(string[] values) => values[random.Next(values.Length)];

    private static string InForm(FileForm form, string value) => form switch
    {
        FileForm.Text => $"\"{value}\"",
        FileForm.Duration => Nanoseconds(value),
        _ => value,
    };

    private static string Nanoseconds(string duration) => DurationPart().Matches(duration)
        .Sum(static part => decimal.Parse(part.Groups[1].Value, CultureInfo.InvariantCulture) * part.Groups[2].Value switch { "h" => 3600e9m, "m" => 60e9m, "s" => 1e9m, "ms" => 1e6m, _ => 1 })
        .ToString("0", CultureInfo.InvariantCulture);

    [GeneratedRegex("(-?[0-9.]+)([a-z]*)")]
    private static partial Regex DurationPart();
}
