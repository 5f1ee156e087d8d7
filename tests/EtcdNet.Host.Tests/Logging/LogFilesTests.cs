using EtcdNet.Observability;

namespace EtcdNet.Host.Tests.Logging;

/// <summary>Tests external log rotation, as by logrotate, while the server writes.</summary>
public sealed class LogFilesTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("etcdnet-logs-");

    private string LogPath => Path.Combine(_directory.FullName, "etcd.log");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData]
    [InlineData("--enable-log-rotation")]
    public async Task A_file_that_was_cut_goes_on_at_its_new_end(params string[] flags)
    {
        using ServerLog log = Open(flags);
        log.Logger.Warning("before");
        await log.FlushAsync();
        using (var file = new FileStream(LogPath, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            file.SetLength(0);
        log.Logger.Warning("after");
        await log.FlushAsync();
        string line = Assert.Single(File.ReadAllLines(LogPath));
        Assert.StartsWith("{\"level\":\"warn\"", line, StringComparison.Ordinal);
        Assert.Contains("after", line, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData]
    [InlineData("--enable-log-rotation")]
    public async Task A_renamed_file_is_left_when_the_log_is_reopened(params string[] flags)
    {
        using ServerLog log = Open(flags);
        log.Logger.Warning("one");
        File.Move(LogPath, LogPath + ".1");
        log.Logger.Warning("two");
        await log.ReopenAsync();
        log.Logger.Warning("three");
        await log.FlushAsync();
        Assert.Equal(["one", "two"], Messages(LogPath + ".1"));
        Assert.Equal(["reopened the log files", "three"], Messages(LogPath));
    }

    [Fact]
    public void Without_files_a_hangup_is_left_to_the_system()
    {
        using ServerLog log = ServerLog.Open(Starter.Run("--log-outputs", "stderr").Options);
        Assert.Null(log.ReopenOnHangup());
    }

    [Fact]
    public async Task A_file_that_cannot_be_opened_again_stays_in_use()
    {
        string folder = Path.Combine(_directory.FullName, "folder");
        Directory.CreateDirectory(folder);
        using ServerLog log = ServerLog.Open(Starter.Run("--log-outputs", $"{Path.Combine(folder, "etcd.log")},{LogPath}").Options);
        Directory.Move(folder, folder + ".old");
        await log.ReopenAsync();
        await log.FlushAsync();
        string[] expected = ["failed to reopen a log file; still writing to the old one"];
        Assert.Equal(expected, Messages(LogPath));
        Assert.Equal(expected, Messages(Path.Combine(folder + ".old", "etcd.log")));
    }

    /// <summary>Opening a pipe for writing blocks until it has a reader, which would block all logging.</summary>
    [Fact]
    public async Task A_pipe_that_nobody_reads_any_more_does_not_hold_up_the_server()
    {
        using (var make = System.Diagnostics.Process.Start("mkfifo", [LogPath]))
            await make.WaitForExitAsync();
        FileStream reader = OpenPipe();
        using ServerLog log = Open([]);
        await reader.DisposeAsync();
        Task reopening = log.ReopenAsync();
        try
        {
            await reopening.WaitAsync(TimeSpan.FromSeconds(60));
        }
        finally
        {
            // Unblock a pending open.
            await using FileStream late = OpenPipe();
            await reopening;
        }

        FileStream OpenPipe() => new(LogPath, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
    }

    private ServerLog Open(string[] flags) => ServerLog.Open(Starter.Run([.. flags, "--log-outputs", LogPath]).Options);

    private static IEnumerable<string> Messages(string path) =>
        File.ReadLines(path).Select(static line => System.Text.Json.JsonElement.Parse(line).GetProperty("msg").GetString()!);
}
