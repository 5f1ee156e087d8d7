using System.Text.RegularExpressions;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// Runs each session with etcdctl 3.5 on one server, and with a link to etcdnet on another of the same kind. The output
/// and the exit code of each line must be equal, and so must the error unless the line discards it.
/// </summary>
public sealed partial class LinkTests
{
    private static readonly string s_folder = Path.Combine(AppContext.BaseDirectory, "EtcdCtl", "Sessions");

    public static TheoryData<string, string> Sessions
    {
        get
        {
            var rows = new TheoryData<string, string>();
            foreach (string file in (string[])["auth", "cluster", "keys", "leases", "Link/scripts"])
                rows.Add(file, "");
            foreach (string format in Soak.Rows(["json", "fields", "table"], "simple", "simple --hex", "protobuf"))
                rows.Add("Link/formats", $"-w {format}");
            return rows;
        }
    }

    public static TheoryData<string, string> SessionsOnEtcd =>
        [.. Soak.Rows([("cluster", "")], Sessions.Select(static row => row.Data))];

    [Theory]
    [MemberData(nameof(Sessions))]
    public Task The_link_does_what_etcdctl_does(string file, string format) =>
        CompareAsync(ServerTarget.EtcdNet, file, format);

    [Theory]
    [MemberData(nameof(SessionsOnEtcd))]
    public Task The_same_holds_with_etcd_as_the_server(string file, string format) =>
        CompareAsync(ServerTarget.Oracle, file, format);

    private static async Task CompareAsync(ServerTarget target, string file, string format)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess first = await ServerProcess.StartAsync(target, null, "--bcrypt-cost=4");
        await using ServerProcess second = await ServerProcess.StartAsync(target, null, "--bcrypt-cost=4");
        using ToolShell real = new(usesEtcdNet: false, first.Endpoint), link = new(usesEtcdNet: true, second.Endpoint);
        real.Variables["FORMAT"] = link.Variables["FORMAT"] = format;
        real.Variables["SNAPSHOT"] = link.Variables["SNAPSHOT"] = link.At("s.db");
        using var http = new HttpClient();
        var theirs = new SessionSide(first, real.Etcdctl, http) { Shell = real, Filter = Comparable };
        var ours = new SessionSide(second, link.Etcdctl, http) { Shell = link, Filter = Comparable };
        await Task.WhenAll(theirs.BeginAsync(), ours.BeginAsync());
        var wrong = new List<string>();
        foreach (SessionLine line in SessionLine.ReadAll(Path.Combine(s_folder, $"{file}.txt")))
        {
            var results = await Task.WhenAll(theirs.RunAsync(line), ours.RunAsync(line));
            var (expected, actual) = (Masked(line, results[0]), Masked(line, results[1]));
            bool lacksFormat = expected.ExitCode == 4 && format.Length > 0;
            if (actual != expected || ((expected.ExitCode != 0) != line.Fails && !lacksFormat))
                wrong.Add($"{line}\n--- etcdctl {expected}\n--- link {actual}");
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
    }

    [Fact]
    public async Task The_table_of_formats_has_every_command_of_etcdctl()
    {
        CommandResult help = await Command.RunAsync(EtcdCtlPrograms.Newer, ["help"]);
        string[] table = await File.ReadAllLinesAsync(Path.Combine(s_folder, "Link", "formats.txt"));
        IEnumerable<string> missing = help.Output.Split("COMMANDS:\n")[1].Split("\n\n")[0].Split('\n')
            .Select(static line => line.Trim('\t').Split('\t')[0].Trim())
            .Where(name => !table.Any(line => line.Contains($"etcdctl $FORMAT {name}", StringComparison.Ordinal)));
        // The check commands have no formats. LinkCheckTests compares them.
        Assert.Equal(["check", "completion", "help", "make-mirror"], missing.Select(n => n.Split(' ')[0]).Distinct());
    }

    /// <summary>Debian builds etcdctl 3.5 with other table borders than etcd's releases, but not etcdctl 3.4.</summary>
    [Fact]
    public async Task A_table_has_the_borders_of_etcds_releases()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, $"http://[127.0.0.1]:{server.ClientUrl.Port}");
        Assert.Equal(
            await new EtcdCtlTool(server, EtcdCtlPrograms.Debian).RunAsync("member", "list", "-w", "table"),
            (await shell.RunAsync("etcdctl member list -w table")).Output);
    }

    /// <summary>Removes the documented differences: help, table borders, notices and details of parsing.</summary>
    private static CommandResult Comparable(CommandResult result) => result with
    {
        Output = Joint().Replace(Help().Replace(result.Output, ""), "+").Replace('─', '-').Replace('│', '|'),
        Error = string.Join('\n', result.Error.Split('\n').Where(static line => !Notice().IsMatch(line))
            .Select(static line => line.Split("; got ")[0]).Distinct()),
    };

    /// <summary>Masks what differs between two servers: random IDs, the order by them, sizes and times.</summary>
    private static (int ExitCode, string Printed) Masked(SessionLine line, (int ExitCode, string Printed) result)
    {
        string script = line.Words is ["$", var text] ? text : "";
        string printed = RandomId().Replace(result.Printed, "#");
        if (script.EndsWith("# numbers vary", StringComparison.Ordinal))
            printed = Number().Replace(printed, "#");
        if (script.EndsWith("# order varies", StringComparison.Ordinal))
            printed = string.Join(' ', printed.Split([.. "{}[],\"\n"]).Order(StringComparer.Ordinal));
        return (result.ExitCode, printed);
    }

    [GeneratedRegex(@"\A(NAME|Usage):.*", RegexOptions.Singleline)]
    private static partial Regex Help();

    [GeneratedRegex("[┌┬┐├┼┤└┴┘]")]
    private static partial Regex Joint();

    [GeneratedRegex(@"^(In etcd v3\.6|Deprecated: |Run '|\d{4}-\d\d-\d\dT)")]
    private static partial Regex Notice();

    [GeneratedRegex("[0-9a-f]{12,}")]
    private static partial Regex RandomId();

    [GeneratedRegex(@"\b\d+(\.\d+)?( [kM]?B)?\b")]
    private static partial Regex Number();
}
