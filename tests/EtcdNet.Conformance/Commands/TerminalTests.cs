using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests what the executable prints on a pty and in a pipe.</summary>
public sealed class TerminalTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_server_on_a_pty_prints_a_summary_between_intact_log_lines()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess plan = ServerProcess.Create(ServerTarget.EtcdNet, ServerPlace.OnLoopback("pty"));
        await using Command server =
            PseudoTerminal.Start($"exec {PseudoTerminal.EtcdNetLine(plan.Arguments)} --log-format console");
        List<string> lines = await PseudoTerminal.ReadUntilAsync(server, "etcdnet status");
        int summary = lines.FindIndex(static line => line.StartsWith("EtcdNet ", StringComparison.Ordinal));
        Assert.DoesNotContain(lines, static line => line.Contains('\e', StringComparison.Ordinal));
        Assert.All(lines[..(summary - 1)], static line => Assert.Matches(@"^(\{|\d{4}-)", line));
        Assert.Contains($"  Web console     http://{plan.Endpoint}/console/", lines);
        Assert.Contains($"  Data directory  {plan.DataDirectory}", lines);

        await EtcdNetCommand.SucceedAsync("put", "k", "\e]0;title\a", "--endpoints", plan.Endpoint);
        await using (Command get =
            PseudoTerminal.Start(PseudoTerminal.EtcdNetLine("get", "k", "--endpoints", plan.Endpoint)))
        {
            Assert.Contains(@"\x1b]0;title\x07", (await get.FinishAsync(s_limit)).Output, StringComparison.Ordinal);
        }
        await InterruptAsync(server);
    }

    [Fact]
    public async Task A_JSON_log_on_a_pty_contains_the_summary_and_the_lines_that_tools_wait_for()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess plan = ServerProcess.Create(ServerTarget.EtcdNet, ServerPlace.OnLoopback("pty"));
        await using Command server = PseudoTerminal.Start($"exec {PseudoTerminal.EtcdNetLine(plan.Arguments)}");
        List<string> lines = await PseudoTerminal.ReadUntilAsync(
            server, "now serving peer/client/metrics", "\"status\":\"SERVING\"", $"http://{plan.Endpoint}/console/");
        Assert.All(lines, static line => JsonDocument.Parse(line).Dispose());
        Assert.DoesNotContain("is ready.", await InterruptAsync(server), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--log-outputs=stdout")]
    [InlineData("2>&1 > \"$OUTPUT\"")]
    public async Task There_is_no_summary_in_the_log_or_in_a_file(string suffix)
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        string output = directory.At("stdout");
        await File.WriteAllTextAsync(output, "");
        await using ServerProcess plan = ServerProcess.Create(ServerTarget.EtcdNet, ServerPlace.OnLoopback("pty"));
        await using Command server = PseudoTerminal.Start(
            $"OUTPUT={PseudoTerminal.Quote(output)}; exec {PseudoTerminal.EtcdNetLine(plan.Arguments)} {suffix}");
        await PseudoTerminal.ReadUntilAsync(server, "serving client traffic");
        string rest = await InterruptAsync(server);
        Assert.Contains("closed etcd server", rest, StringComparison.Ordinal);
        Assert.DoesNotContain("is ready.", rest, StringComparison.Ordinal);
        Assert.Empty(await File.ReadAllTextAsync(output));
    }

    [Fact]
    public async Task The_help_lists_commands_before_flags_and_an_unknown_word_is_a_plain_error()
    {
        ServerTarget.RequireEtcdNet();
        string help = await EtcdNetCommand.SucceedAsync("--help");
        Assert.InRange(
            help.IndexOf("  etcdnet snapshot restore ", StringComparison.Ordinal),
            0,
            help.IndexOf("  --data-dir ", StringComparison.Ordinal));
        await EtcdNetCommand.AssertRefusedAsync("Error: unknown command \"xylophone\"", "xylophone");
    }

    /// <summary>Types Ctrl+C and returns the remaining output.</summary>
    private static async Task<string> InterruptAsync(Command server)
    {
        await server.Input.WriteAsync('\u0003');
        await server.Input.FlushAsync();
        return (await server.FinishAsync(s_limit)).Output;
    }
}
