using System.Text.Json;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests the progress output of long operations, through a pty and through pipes.</summary>
public sealed class ProgressTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Long_operations_show_progress_only_on_a_terminal()
    {
        ServerTarget.RequireEtcdNet();
        string file = _directory.At("[red]backup.db");
        ServerPlace place = ServerPlace.OnLoopback("m1");
        await using ServerProcess member = ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At("member"));
        await member.StartAsync();
        using (var client = new EtcdClient(member.ClientUrl))
            await client.PutAsync("large", new string('x', 1_000_000));

        AssertShows(
            await OnTerminalAsync("xterm", "snapshot", "save", file, "--endpoints", member.Endpoint),
            "Downloading", " MB in", "\e[K", $"etcdnet snapshot verify '{file}'");
        string dumb = await OnTerminalAsync("dumb", "snapshot", "verify", file);
        AssertShows(dumb, "Checking the pages", " MB in", "etcdnet snapshot restore");
        Assert.DoesNotContain('\e', dumb);
        AssertShows(
            await OnTerminalAsync("xterm", "snapshot", "restore", file, "--data-dir", _directory.At("restored")),
            "Copying the keys", "Building the key index", " MB in", "etcdnet --name default --data-dir",
            "--initial-cluster differs", "  Restored with: default=http://localhost:2380");

        CommandResult piped = await EtcdNetCommand.RunAsync("snapshot", "verify", file);
        Assert.Equal((0, "", 1), (piped.ExitCode, piped.Error, piped.Lines.Length));
        piped = await EtcdNetCommand.RunAsync("snapshot", "restore", file, "--data-dir", _directory.At("piped"));
        Assert.Equal((0, 2), (piped.ExitCode, piped.Lines.Length));
        Assert.StartsWith("The revision was increased to 1000000", piped.Output, StringComparison.Ordinal);
        Assert.All(piped.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries), AssertIsJson);

        await member.TerminateAsync();
        string exported = _directory.At("exported");
        AssertShows(
            await OnTerminalAsync("xterm", "export", "--data-dir", member.DataDirectory, exported),
            "Reading the WAL", "Verifying the store", "Writing the database", "Start etcd");
        await AssertImportKeepsTheLogParseableAsync(place, exported);
    }

    private static async Task AssertImportKeepsTheLogParseableAsync(ServerPlace place, string directory)
    {
        await using ServerProcess member = ServerProcess.Create(ServerTarget.EtcdNet, place, directory);
        await using Command terminal =
            PseudoTerminal.Start($"exec {PseudoTerminal.EtcdNetLine(member.Arguments)} --log-format console");
        // A background thread writes the progress, so it can follow later log lines.
        List<string> lines = await PseudoTerminal.ReadUntilAsync(terminal, "ready to serve client requests", "Next: ");
        await terminal.Input.WriteAsync('\u0003');
        Assert.Equal(0, (await terminal.FinishAsync(s_limit)).ExitCode);
        AssertShows(string.Join('\n', lines), "Reading etcd's WAL", "Importing the keys");
        Assert.All(lines.Where(static line => line.Contains('{')), line => Assert.Matches(@"^(\{|\d{4}-)", line));
    }

    private static async Task<string> OnTerminalAsync(string term, params string[] arguments)
    {
        await using Command terminal = PseudoTerminal.Start(PseudoTerminal.EtcdNetLine(arguments), term);
        CommandResult result = await terminal.FinishAsync(s_limit);
        Assert.True(result.ExitCode == 0, result.Output);
        Assert.DoesNotContain("\e[?25l", result.Output, StringComparison.Ordinal);
        return result.Output;
    }

    private static void AssertShows(string screen, params string[] texts) =>
        Assert.All(texts, text => Assert.Contains(text, screen, StringComparison.Ordinal));

    private static void AssertIsJson(string line)
    {
        using JsonDocument document = JsonDocument.Parse(line);
        Assert.True(document.RootElement.TryGetProperty("msg", out _), line);
    }
}
