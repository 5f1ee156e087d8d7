using System.Text;
using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Observability;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Logging;

/// <summary>Tests the settings and the files of the audit log.</summary>
public sealed class AuditFileTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new();

    private string Folder => _directory.At("audit");

    private string AuditPath => Path.Combine(Folder, "audit.log");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_files_are_private_and_stay_within_their_total_size()
    {
        using ServerLog log = Open("--etcdnet-audit-max-bytes=1048576");
        for (int i = 0; i < 2000; i++)
            log.Audit!.Write(Line($"{i,999}"));
        await log.CloseAsync().WaitAsync(s_limit);
        await Deadline.UntilAsync(() => Task.FromResult(Directory.GetFiles(Folder).Length == 8), s_limit);

        Assert.InRange(Directory.GetFiles(Folder).Sum(static file => new FileInfo(file).Length), 800_000, 1 << 20);
        Assert.EndsWith("1999", File.ReadAllLines(AuditPath)[^1], StringComparison.Ordinal);
        foreach (string path in Directory.GetFiles(Folder).Append(Folder))
        {
            if (!OperatingSystem.IsWindows())
                Assert.Equal(0, (int)File.GetUnixFileMode(path) & 0b111_111);
        }
    }

    [Fact]
    public void Rotation_is_on_by_default()
    {
        var rotation = Starter.Run("--etcdnet-audit-log", AuditPath).Options.Audit!.Rotation;
        Assert.Equal(512 << 20, rotation.MaxBytes * (rotation.MaxBackups + 1));
    }

    [Fact]
    public async Task A_file_that_cannot_be_opened_is_reported_and_used_once_it_can()
    {
        File.WriteAllText(Folder, "in the way");
        Assert.Single(PathChecks.Find(Starter.Run("--etcdnet-audit-log", AuditPath).Options));
        using ServerLog log = Open();
        await log.FlushAsync().WaitAsync(s_limit);
        log.Audit!.Write(Line("lost"));
        await Deadline.UntilAsync(() => Task.FromResult(log.Audit.Dropped == 1), s_limit);
        File.Delete(Folder);
        log.Audit.Write(Line("kept"));
        await log.CloseAsync().WaitAsync(s_limit);

        Assert.Collection(
            File.ReadAllLines(AuditPath),
            static line => Assert.Equal("kept", line),
            static line => Assert.Contains("\"dropped-lines\":1,", line, StringComparison.Ordinal));
        string error = Assert.Single(File.ReadAllLines(_directory.At("log")));
        Assert.Matches("cannot write the audit log.*\"error\":", error);
        Assert.Empty(PathChecks.Find(Starter.Run("--etcdnet-audit-log", AuditPath).Options));
    }

    [Fact]
    public async Task A_renamed_file_is_left_when_the_log_is_reopened()
    {
        using ServerLog log = Open("--etcdnet-audit-max-bytes=0");
        log.Audit!.Write(Line("old"));
        await log.FlushAsync().WaitAsync(s_limit);
        File.Move(AuditPath, AuditPath + ".1");
        await log.ReopenAsync().WaitAsync(s_limit);
        log.Audit.Write(Line("new"));
        await log.CloseAsync().WaitAsync(s_limit);

        Assert.Equal(["old"], File.ReadAllLines(AuditPath + ".1"));
        Assert.Equal(["new"], File.ReadAllLines(AuditPath));
    }

    [Theory]
    [InlineData("must be stdout, stderr or the path", "--etcdnet-audit-log=true")]
    [InlineData("must be stdout, stderr or the path", "--etcdnet-audit-log=systemd/journal")]
    [InlineData("is a directory", "--etcdnet-audit-log=.")]
    [InlineData("is also in --log-outputs", "--etcdnet-audit-log=./a.log", "--log-outputs=a.log")]
    [InlineData("among the member's data", "--etcdnet-audit-log=d/member/snap/db", "--data-dir=d")]
    [InlineData("among the member's data", "--etcdnet-audit-log=w/0.wal", "--wal-dir=w/")]
    [InlineData("must be 0 or at least", "--etcdnet-audit-max-bytes=100")]
    public void Harmful_settings_are_rejected(string message, params string[] flags)
    {
        Starter result = Starter.Run(flags);
        Assert.Null(result.Result.Options);
        Assert.Contains(message, result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("stdout", "stdout")]
    [InlineData("/dev/stdout", "stdout")]
    [InlineData("d/audit.log", "d/audit.log")]
    [InlineData("d/members.log", "d/members.log")]
    public void Innocent_outputs_are_accepted(string given, string used) => Assert.Equal(
        used, Starter.Run("--etcdnet-audit-log", given, "--data-dir=d", "--log-outputs=stdout").Options.Audit!.Output);

    private static byte[] Line(string text) => Encoding.UTF8.GetBytes(text + "\n");

    private ServerLog Open(params string[] flags) => ServerLog.Open(Starter.Run(
        ["--etcdnet-audit-log", AuditPath, "--log-outputs", _directory.At("log"), .. flags]).Options);
}
