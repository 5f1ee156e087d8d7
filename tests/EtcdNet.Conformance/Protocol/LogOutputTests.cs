using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Protocol;

/// <summary>Tests log outputs while logrotate rotates the files.</summary>
public sealed class LogOutputTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData("json")]
    [InlineData("console")]
    public async Task Every_target_has_every_line_and_files_may_be_renamed_and_cut(string format)
    {
        using var directory = new TempDirectory();
        string path = directory.At("etcd.log");
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--log-format", format, "--log-outputs", $"stderr,stdout,{path}");
        File.Move(path, path + ".1");
        server.SendHangup();
        await Deadline.UntilAsync(
            () => Task.FromResult(File.Exists(path) && File.ReadAllText(path).Contains("reopened the log files", StringComparison.Ordinal)), _limit);
        string[] before = [.. File.ReadAllLines(path + ".1"), .. File.ReadAllLines(path)];
        using (var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            file.SetLength(0);

        Assert.Equal(0, await server.TerminateAsync());
        string[] after = File.ReadAllLines(path);
        Assert.Contains("received signal; shutting down", after[0], StringComparison.Ordinal);
        Assert.Contains("closed etcd server", after[^1], StringComparison.Ordinal);
        Assert.All(after, static line => Assert.DoesNotContain('\0', line));
        ILookup<string, string> streams = server.Log.Split('\n').ToLookup(static line => line);
        Assert.All([.. before, .. after], line => Assert.Equal(2, streams[line].Count()));
    }
}
