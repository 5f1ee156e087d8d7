using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests the order and encoding of the arguments of client commands, and the encoding of output.</summary>
public sealed class ClientArgumentTests
{
    [Theory]
    [InlineData("--endpoints=a status", "status --endpoints=a")]
    [InlineData("--user get -w json put -- -k v", "put --user get -w json -- -k v")]
    [InlineData("--insecure-transport snapshot save f", "snapshot save --insecure-transport f")]
    [InlineData("--endpoints a check perf", "check perf --endpoints a")]
    [InlineData("--endpoints a make-mirror b", "make-mirror b")]
    [InlineData("-wjson --hex get k", "get -wjson --hex k")]
    [InlineData("-w json auth --user root enable", "auth enable -w json --user root")]
    [InlineData("--endpoints status", "--endpoints status")]
    [InlineData("--endpoints", "--endpoints")]
    [InlineData("--discovery-srv a get k", "get --discovery-srv a k")]
    [InlineData("--discovery-srv a typo", "--discovery-srv a typo")]
    [InlineData("--help status", "--help status")]
    [InlineData("--endpoints a --help", "help")]
    [InlineData("--endpoints=a -h get", "help get")]
    [InlineData("--endpoints a snapshot --help", "snapshot --help")]
    [InlineData("--discovery-srv a --help", "--discovery-srv a --help")]
    [InlineData("--endpoints=a --name b status", "--endpoints=a --name b status")]
    [InlineData("get k --endpoints=a", "get k --endpoints=a")]
    public void Client_flags_can_precede_the_command(string given, string expected) =>
        Assert.Equal(expected, string.Join(' ', CommandRunner.WithCommandFirst(given.Split(' '))));

    [Fact]
    public void A_server_command_line_is_unchanged() => Assert.All(FlagTable.All, static flag =>
    {
        // The DNS discovery flags are client flags too, so a command may follow their value.
        string last = flag.Name is "discovery-srv" or "discovery-srv-name" ? "--name=get" : "get";
        string[] arguments = [$"--{flag.Name}", "status", last];
        Assert.Same(arguments, CommandRunner.WithCommandFirst(arguments));
    });

    [Theory]
    [InlineData("put", "caf\uFFFD", "v")]
    [InlineData("put", "k", "caf\uFFFD")]
    [InlineData("get", "a", "caf\uFFFD")]
    [InlineData("del", "caf\uFFFD", "--prefix")]
    [InlineData("watch", "caf\uFFFD")]
    [InlineData("usage", "caf\uFFFD")]
    public async Task Invalid_UTF8_is_rejected(params string[] arguments)
    {
        using var text = new StringWriter();
        CommandTerminal terminal = TerminalOf(text) with { ReadRawCommandLine = static () => [0x63, 0xe9, 0] };
        // The empty list of endpoints prevents a connection if the argument is accepted.
        Assert.Equal(2, await CommandRunner.RunAsync([.. arguments, "--endpoints="], terminal));
        Assert.Contains("not valid UTF-8", text.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("user passwd alice s3cret", "needs USER")]
    [InlineData("member --learner add a", "put the command before its flags")]
    [InlineData("defrag --endpoints=", "--endpoints is repeated")]
    public async Task A_misplaced_argument_is_rejected_without_showing_a_password(string line, string message)
    {
        using var text = new StringWriter();
        Assert.Equal(2, await CommandRunner.RunAsync([.. line.Split(' '), "--endpoints="], TerminalOf(text)));
        Assert.Contains(message, text.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", text.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a -- echo -- x", "a", "", "echo -- x")]
    [InlineData("a b -- echo", "a", "b", "echo")]
    [InlineData("-- -a -b", "-a", "-b", "")]
    [InlineData("+a -- -b", "+a", "-b", "")]
    public void The_separator_of_a_watch_precedes_a_command_or_keys(string line, string key, string end, string program)
    {
        var values = new FlagValues(WatchCommand.Definition.FlagsByName);
        IReadOnlyList<string> words = CommandArguments.Read(WatchCommand.Definition, line.Split(' '), values)!;
        var call = new CommandCall(words, values, TerminalOf(TextWriter.Null));
        var (range, found) = new WatchCommand(call).Parse(call);
        Assert.Equal((key, end), (range.Key.ToStringUtf8(), range.RangeEnd.ToStringUtf8()));
        Assert.Equal(program, string.Join(' ', found));
    }

    [Theory]
    [InlineData("get k", "json", "json")]
    [InlineData("get k -w table", "json", "table")]
    [InlineData("get k --print-value-only", "json", "simple")]
    [InlineData("status", "json", "json")]
    [InlineData("status", "fields", "table")]
    public void The_format_variable_applies_unless_it_would_fail_the_command(string line, string value, string format)
    {
        Command command = CommandTable.All.Single(each => each.Name == line.Split(' ')[0]);
        var values = new FlagValues(command.FlagsByName);
        CommandArguments.Read(command, line.Split(' ')[1..], values);
        var variables = new Dictionary<string, string> { ["ETCDCTL_WRITE_OUT"] = value };
        ClientEnvironment.ReadOutput(new([], values, TerminalOf(TextWriter.Null) with { Environment = variables }));
        Assert.Equal(format, values.Text("write-out"));
    }

    [Fact]
    public void A_genuine_replacement_character_is_accepted()
    {
        byte[] raw = "\uFFFD"u8.ToArray();
        CommandTerminal terminal = TerminalOf(TextWriter.Null) with { ReadRawCommandLine = () => raw };
        var call = new CommandCall(["\uFFFD"], new FlagValues(), terminal);
        Assert.Equal(raw, ArgumentEncoding.BytesOf(call, 0).ToByteArray());
    }

    [Fact]
    public void A_terminal_gets_text_instead_of_bytes()
    {
        using var text = new StringWriter();
        using var raw = new MemoryStream();
        CommandTerminal terminal =
            TerminalOf(text) with { RawOutput = raw, OutputStream = new TerminalStream(text, IsTerminal: true) };
        var call = new CommandCall([], new FlagValues(PutCommand.Definition.FlagsByName), terminal);
        new KeyPrinter(call).Print(new PutResponse());
        Assert.Equal(("OK\n", 0L), (text.ToString(), raw.Length));
    }

    private static CommandTerminal TerminalOf(TextWriter text) =>
        new(new Dictionary<string, string>(), TextReader.Null, text, text);
}
