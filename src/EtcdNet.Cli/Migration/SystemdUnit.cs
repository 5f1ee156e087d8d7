using System.Diagnostics;
using System.Text.RegularExpressions;

namespace EtcdNet.Cli.Migration;

/// <summary>The properties of a unit, as <c>systemctl show</c> prints them.</summary>
internal sealed class SystemdUnit(string shown)
{
    private readonly ILookup<string, string> _properties = shown.Split('\n')
        .Select(static line => line.Split('=', 2)).Where(static parts => parts.Length == 2)
        .ToLookup(static parts => parts[0], static parts => parts[1]);

    /// <summary>The full name, which is the same for all aliases.</summary>
    public string Name => this["Id"];

    /// <summary>Whether the unit has a main process.</summary>
    public bool IsRunning => this["MainPID"] is not ("" or "0");

    /// <summary>The path of the program; empty unless there is exactly one.</summary>
    public string Executable => Start.Groups["path"].Value;

    /// <summary>Why the unit cannot be started as it was shown; null if it can.</summary>
    public string? Obstacle => this["LoadState"] != "loaded" ? $"{Name} is {this["LoadState"]}"
        : this["NeedDaemonReload"] == "yes" ? $"{Name} has changed on disk; run systemctl daemon-reload"
        : Path.IsPathRooted(Executable) && !IsConfined && !File.Exists(Executable)
            ? $"{Name} starts {Executable}, which does not exist"
            : null;

    private bool IsConfined => this["RootDirectory"].Length + this["RootImage"].Length > 0;

    private Match Start => _properties["ExecStart"].ToArray() is [var only] ? StartLine.Match(only) : Match.Empty;

    private string this[string property] => _properties[property].FirstOrDefault() ?? "";

    /// <summary>Returns the unit of a command that is one plain call of systemctl; null for other commands.</summary>
    public static string? NamedBy(string command, string program) =>
        SystemctlCall.Match(ProgramReference.Replace(command, program)) is { Success: true } call
            ? call.Groups["unit"].Value
            : null;

    /// <summary>Asks systemd about a unit; null if systemd does not respond.</summary>
    public static async Task<SystemdUnit?> ShowAsync(string? name) => name is not null
        && await ServerLaunch.CaptureAsync(new ProcessStartInfo("systemctl", ["show", "--", name]))
            .ConfigureAwait(false) is (0, var output)
        && new SystemdUnit(output) is { Name: [_, ..] } unit
            ? unit
            : null;

    /// <summary>Returns how the unit starts its server; null if a wrapper or an unreadable file hides that.</summary>
    public async Task<ServerLaunch?> ReadLaunchAsync()
    {
        if (IsConfined || !ServerLaunch.IsServer(Executable))
            return null;
        List<string> assignments = ShellWords.Split(this["Environment"]);
        foreach (string entry in _properties["EnvironmentFiles"].Where(static entry => entry.Length > 0))
        {
            string path = entry.Split(" (ignore_errors=")[0];
            try
            {
                assignments.AddRange(ServerLaunch.ReadEnvironmentFile(path));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // An ExecStartPre command may create the file.
                if (error is UnauthorizedAccessException || !entry.EndsWith("=yes)", StringComparison.Ordinal)
                    || path.Contains('*', StringComparison.Ordinal) || this["ExecStartPre"].Length > 0)
                    return null;
            }
        }
        Dictionary<string, string> variables = ServerLaunch.ToVariables(assignments);
        string[] arguments = [.. Start.Groups["words"].Value.Split(' ').Skip(1).SelectMany(Expand)];
        string directory = this["WorkingDirectory"].TrimStart('!', '-') is ['/', ..] given ? given : "/";
        string user = await ServerLaunch.NameOfUserAsync(this["User"] is [_, ..] name ? name : "0")
            .ConfigureAwait(false);
        return new ServerLaunch(Name, arguments, variables, directory, user) { Executable = Executable, IsUnit = true };

        IEnumerable<string> Expand(string word) => word is ['$', not '{', ..]
            ? ShellWords.Split(variables.GetValueOrDefault(word[1..], ""))
            : [BracedVariable.Replace(word, match => variables.GetValueOrDefault(match.Groups[1].Value, ""))];
    }

    private static Regex StartLine => field ??= new(@"^\{ path=(?<path>.*?) ; argv\[\]=(?<words>.*?) ; ignore_errors=");

    private static Regex BracedVariable => field ??= new(@"\$\{(\w+)\}");

    private static Regex ProgramReference => field ??= new(
        @"\$(\{" + ServiceCommands.ProgramVariable + @"\}|" + ServiceCommands.ProgramVariable + @"\b)");

    private static Regex SystemctlCall => field ??= new("""
        ^\s*(sudo\s+)?(\S*/)?systemctl(\s+(--now|--no-block|--quiet|-q|start|restart|stop|enable|disable))+
        \s+"?(?<unit>\w[\w@.:-]*)"?(\s+(--now|--no-block|--quiet|-q))*\s*$
        """, RegexOptions.IgnorePatternWhitespace);
}
