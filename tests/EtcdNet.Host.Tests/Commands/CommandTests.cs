using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using EtcdNet.Cli.Commands;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Calls;
using EtcdNet.Hosting;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests the subcommands, as far as that is possible without files and servers.</summary>
public sealed class CommandTests
{
    [Theory]
    [InlineData(true, "snapshot", "save", "f")]
    [InlineData(true, "snapshto")]
    [InlineData(true, "help")]
    [InlineData(true, "extra")]
    [InlineData(false, "--name", "snapshot")]
    [InlineData(false, "")]
    [InlineData(false)]
    public void Whatever_is_no_command_is_left_to_the_daemon(bool isCommand, params string[] arguments) =>
        Assert.Equal(isCommand, CommandRunner.IsCommand(arguments));

    [Theory]
    [InlineData(1, "unknown command \"snapshto\". Did you mean etcdnet snapshot?", "snapshto")]
    [InlineData(1, "unknown command \"snapshot stauts\". Did you mean etcdnet snapshot status?", "snapshot", "stauts")]
    [InlineData(1, "unknown command \"snapshot 12345\"\n", "snapshot", "12345", "--help")]
    [InlineData(1, "unknown command \"xylophone\"\nRun 'etcdnet help'", "xylophone")]
    [InlineData(1, "Did you mean etcdnet doctor?", "docter")]
    [InlineData(1, "Did you mean etcdnet snapshot restore?", "restore", "f")]
    [InlineData(1, "Did you mean etcdnet --data-dir?", "data-dir=d")]
    [InlineData(1, "EtcdNet has no make-mirror", "make-mirror", "target")]
    [InlineData(2, "elect needs either PROPOSAL or --listen", "elect", "name")]
    [InlineData(2, "watch needs KEY [RANGE_END]", "watch", "a", "b", "c")]
    [InlineData(2, "the input is incomplete", "txn")]
    [InlineData(2, "--decode is only for", "get", "a", "--decode", "-w", "json")]
    [InlineData(2, "--limit must not be negative", "ls", "--limit=-1")]
    [InlineData(2, "history needs KEY", "history")]
    [InlineData(2, "MEMBER is empty", "member", "remove", "")]
    [InlineData(1, "run etcdnet without a command", "serve", "--name=a")]
    [InlineData(2, "get needs KEY [RANGE_END]\n", "get")]
    [InlineData(2, "put needs KEY [VALUE], not a b c", "put", "a", "b", "c")]
    [InlineData(2, "standard input is empty", "put", "a")]
    [InlineData(2, "--lease must be a hexadecimal lease ID", "put", "a", "b", "--lease=xyz")]
    [InlineData(2, "--prefix cannot be combined with RANGE_END", "del", "a", "b", "--prefix")]
    [InlineData(2, "--rev must not be negative", "watch", "a", "--rev=-1")]
    [InlineData(2, "--print-value-only is only for", "get", "a", "--print-value-only", "-w", "json")]
    [InlineData(2, "unknown flag: --data-dri. Did you mean --data-dir?", "snapshot", "restore", "f", "--data-dri=x")]
    [InlineData(2, "unknown flag: --initial. Did you mean --initial-cluster?", "snapshot", "restore", "f", "--initial")]
    [InlineData(2, "unknown flag: --quite-another\n", "snapshot", "restore", "f", "--quite-another")]
    [InlineData(2, "flag needs an argument: --name", "snapshot", "restore", "f", "--name")]
    [InlineData(2, "invalid argument \"x\" for --bump-revision: parse error", "snapshot", "restore", "f", "--bump-revision", "x")]
    [InlineData(2, "snapshot restore needs FILE\n", "snapshot", "restore")]
    [InlineData(2, "snapshot status needs FILE, not a b", "snapshot", "status", "a", "b")]
    [InlineData(2, "--data-dir is required", "recover")]
    [InlineData(1, "the name of the snapshot file is empty", "snapshot", "status", "")]
    [InlineData(1, "/ is a directory, not a snapshot file", "snapshot", "verify", "/")]
    [InlineData(2, "--mark-compacted required if --bump-revision > 0",
        "snapshot", "restore", "f", "--data-dir=d", "--mark-compacted=false")]
    [InlineData(2, "invalid argument \"-1\" for --bump-revision", "recover", "--data-dir=d", "--bump-revision=-1")]
    [InlineData(2, "--history must be a number or an ID", "snapshot", "restore", ".", "--history=")]
    [InlineData(2, "--mark-compacted is only for --bump-revision > 0",
        "snapshot", "restore", "f", "--bump-revision=0", "--mark-compacted")]
    [InlineData(1, "couldn't find local name \"a\" in the initial cluster configuration", "snapshot", "restore", "f", "--data-dir=d", "--name=a")]
    [InlineData(1, "but missing from --initial-advertise-peer-urls", "snapshot", "restore", "f", "--data-dir=d", "--initial-cluster=default=http://a:1")]
    [InlineData(2, "snapshot must be requested to one selected node, not multiple [http://a:1 http://b:1]", "snapshot", "save", "f", "--endpoints=a:1,b:1")]
    [InlineData(1, "KeyFile and CertFile must both be present", "snapshot", "save", "f", "--cert=c")]
    [InlineData(2, "the password of root is missing", "health", "--user", "root")]
    [InlineData(2, "--endpoints lists no members", "health", "--endpoints=")]
    [InlineData(2, "--endpoints: URL scheme must be", "health", "--endpoints=ftp://127.0.0.1:1")]
    [InlineData(2, "--command-timeout must be >0", "health", "--command-timeout=0s")]
    [InlineData(2, "--cacert /none/ca.pem: ", "health", "--cacert=/none/ca.pem")]
    [InlineData(2, "--endpoints: invalid host in http://127.0.0.1<:1", "health", "--endpoints=http://127.0.0.1<:1")]
    [InlineData(1, "--endpoints: URL must not contain a user: http://***@127.0.0.1:1", "snapshot", "save", "f", "--endpoints=http://root:secret@127.0.0.1:1")]
    [InlineData(2, "--members must be from 1 to 9, not 0", "local-cluster", "--members=0")]
    [InlineData(2, "--port must be from 1 to ", "local-cluster", "--port=70000")]
    [InlineData(2, "completion needs bash|zsh|fish, not ksh", "completion", "ksh")]
    public async Task What_is_wrong_with_a_command_line_is_said(int code, string message, params string[] arguments)
    {
        (int exit, string output, string error) = await RunAsync([], arguments);
        Assert.Contains(message, error, StringComparison.Ordinal);
        Assert.Equal((code, ""), (exit, output));
    }

    [Fact]
    public async Task Every_command_has_a_help_that_names_its_flags()
    {
        (int code, string all, string error) = await RunAsync([], "help");
        Assert.Equal((0, ""), (code, error));
        foreach (Command command in CommandTable.All)
        {
            Assert.Contains($"  etcdnet {command.Name}", all, StringComparison.Ordinal);
            foreach (string[] asked in (string[][])[[.. command.Name.Split(' '), "--help"], ["help", .. command.Name.Split(' ')], [.. command.Name.Split(' '), "x", "y", "z", "-h"]])
            {
                (code, string help, error) = await RunAsync([], asked);
                Assert.Equal((0, ""), (code, error));
                Assert.All(command.Flags, flag => Assert.Contains($"--{flag.Name} '{flag.Default}'\n    {flag.Help}\n", help, StringComparison.Ordinal));
            }
        }
    }

    [Fact]
    public void The_help_has_the_essentials_on_its_first_screen_and_everything_below()
    {
        using var output = new StringWriter();
        CommandLineResult result = CommandLine.Run(
            ["--help"], new Dictionary<string, string>(), output, TextWriter.Null, CommandHelp.Overview);
        Assert.Equal(0, result.ExitCode);
        string[] lines = output.ToString().ReplaceLineEndings("\n").Split('\n');
        string screen = string.Join('\n', lines.Take(24)), below = string.Join('\n', lines.Skip(24));

        string[] essentials =
        [
            "--data-dir", "--config-file", "--listen-client-urls", "--endpoints", "etcdnet init ", "etcdnet put ",
            "etcdnet get ", "etcdnet status ", "etcdnet doctor ", "etcdnet snapshot save ", "docs/README.md",
        ];
        Assert.All(essentials, text => Assert.Contains(text, screen, StringComparison.Ordinal));
        Assert.All(
            lines.TakeWhile(static line => line != "All commands:"), static line => Assert.InRange(line.Length, 0, 80));
        Assert.DoesNotContain("\n  --", screen, StringComparison.Ordinal);

        foreach (Command command in CommandTable.All)
            Assert.Contains($"\n  etcdnet {command.Name}  ", below, StringComparison.Ordinal);
        foreach (Flag flag in FlagTable.All.Where(static row => row.Status != FlagStatus.Removed))
            Assert.Contains($"\n  --{flag.Name} '", below, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_version_is_that_of_the_flag()
    {
        (int code, string output, _) = await RunAsync([], "version");
        Assert.Equal((0, Starter.Run("--version").Out), (code, output));
        (_, output, _) = await RunAsync([], "version", "-w", "json");
        using JsonDocument json = JsonDocument.Parse(output);
        Assert.Equal(Versions.Etcd, json.RootElement.GetProperty("etcdserver").GetString());
    }

    [Fact]
    public async Task A_member_that_never_answers_is_unhealthy_in_time()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        (int code, string output, string error) = await RunAsync([], "health", "--endpoints", $"{silent.LocalEndpoint}", "--command-timeout=100ms");
        string problem = $"no response within 100ms. {ClientFailure.TimeoutAdvice(null)}";
        Assert.Equal((1, "", $"http://{silent.LocalEndpoint} is unhealthy: {problem}\n"), (code, output, error));
        (code, output, error) = await RunAsync([], "health", "--endpoints", $"{silent.LocalEndpoint}", "--command-timeout=100ms", "-w", "json");
        using JsonDocument json = JsonDocument.Parse(output);
        Assert.Equal((1, "", false), (code, error, json.RootElement[0].GetProperty("health").GetBoolean()));
        Assert.Equal(problem, json.RootElement[0].GetProperty("error").GetString());
        (code, output, _) =
            await RunAsync([], "health", $"--endpoints={silent.LocalEndpoint}", "--command-timeout=100ms", "-w=table");
        Assert.Equal(1, code);
        Assert.Contains($"\nhttp://{silent.LocalEndpoint}  unhealthy  ", output, StringComparison.Ordinal);
    }

    /// <summary>A socket path need not be a valid host name, and must not crash the command.</summary>
    [Theory]
    [InlineData("my socket")]
    [InlineData(".sock")]
    [InlineData("a..b")]
    [InlineData("etcd_1.sock")]
    [InlineData("[x")]
    [InlineData("café.sock")]
    [InlineData("localhost:2379")]
    public async Task A_socket_may_have_any_name(string name)
    {
        string socket = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}", name);
        foreach (string scheme in new[] { "unix://", "unix:", "UNIX:" })
        {
            (int code, string output, string error) = await RunAsync([], "health", "--endpoints", scheme + socket);
            Assert.Equal((1, ""), (code, output));
            Assert.Contains("is unhealthy: ", error, StringComparison.Ordinal);
            Assert.Contains($"{socket} does not exist", error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Variables_count_as_flags_and_only_the_endpoints_can_be_overridden()
    {
        var environment = new Dictionary<string, string> { ["ETCDCTL_API"] = "3", ["ETCDCTL_ENDPOINTS"] = "a:1,b:1", ["ETCDCTL_KEY"] = "", ["ETCDCTL_NONSENSE"] = "1" };
        (int code, _, string error) = await RunAsync(environment, "snapshot", "save", "f");
        Assert.Equal(2, code);
        Assert.Contains("not multiple [http://a:1 http://b:1]", error, StringComparison.Ordinal);
        Assert.Contains("\"environment-variable\":\"ETCDCTL_NONSENSE\"", error, StringComparison.Ordinal);
        Assert.DoesNotContain("ETCDCTL_API", error, StringComparison.Ordinal);
        (_, _, error) = await RunAsync(environment, "snapshot", "save", "f", "--endpoints=c:1,d:1");
        Assert.Contains("not multiple [http://c:1 http://d:1]", error, StringComparison.Ordinal);
        (_, _, error) = await RunAsync(environment, "snapshot", "save", "f", "--endpoints=");
        Assert.Contains("--endpoints lists no members", error, StringComparison.Ordinal);
        environment["ETCDCTL_DIAL_TIMEOUT"] = "soon";
        (_, _, error) = await RunAsync(environment, "snapshot", "save", "f", "--dial-timeout=1s");
        Assert.Contains("ETCDCTL_DIAL_TIMEOUT is set, and --dial-timeout is given", error, StringComparison.Ordinal);
        (_, _, error) = await RunAsync(environment, "snapshot", "save", "f");
        Assert.Contains("invalid value \"soon\" for ETCDCTL_DIAL_TIMEOUT: parse error", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, "0 B")]
    [InlineData(9, "9 B")]
    [InlineData(999, "999 B")]
    [InlineData(1000, "1.0 kB")]
    [InlineData(9949, "9.9 kB")]
    [InlineData(9950, "10 kB")]
    [InlineData(12_500, "12 kB")]
    [InlineData(13_500, "14 kB")]
    [InlineData(24_576, "25 kB")]
    [InlineData(82_854_982, "83 MB")]
    [InlineData(5_368_709_120, "5.4 GB")]
    public void Sizes_are_written_as_by_etcds_tools(long bytes, string text) =>
        Assert.Equal(text, ByteSize.Text(bytes));

    private static async Task<(int Code, string Output, string Error)> RunAsync(Dictionary<string, string> environment, params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        int code = await CommandRunner.RunAsync(arguments, new CommandTerminal(environment, TextReader.Null, output, error));
        return (code, output.ToString(), error.ToString());
    }
}
