using System.Text;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Operations.Backups;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Prometheus;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>
/// Tests that a member shuts down cleanly while its backup destination hangs, as a dead NFS mount does.
/// </summary>
public sealed class SilentPlaceTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData("list")]
    [InlineData("create")]
    [InlineData("write")]
    [InlineData("complete")]
    [InlineData("read")]
    public async Task A_stop_waits_for_no_call_and_closes_the_data(string operation)
    {
        using var place = new SilentTarget(operation);
        var disk = new SimDisk();
        var log = new RecordedLog();
        var plan = new BackupPlan("m", TimeSpan.FromHours(1), default, [place], WithLog: true)
        {
            ShutdownLimit = TimeSpan.FromMilliseconds(50),
        };
        try
        {
            RunningMember member = RunningMember.Open(
                MemberYard.Options, disk, static error => Assert.Fail($"{error}"), TimeProvider.System, log.Logger);
            member.Attach(new MemberBackups(plan, member.View));
            await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
            await place.Called.WaitAsync(s_limit);
            ulong last = member.Status.Current.AppliedIndex;
            await member.DisposeAsync().AsTask().WaitAsync(s_limit);
            Assert.Single(log.Containing("failed to archive the log at shutdown"));

            // The directory lock is released, and the last checkpoint covers every entry.
            using MemberFiles files = MemberFiles.Open(
                disk, MemberYard.Options.DataDirectory, new MemberFilesOptions { Faster = MemberYard.Options.Store });
            files.Start(null, static (_, _) => { });
            Assert.Equal(last, files.Recovered!.Image.AppliedIndex);
        }
        finally
        {
            place.Answer();
        }
    }

    [Fact]
    public async Task The_time_up_to_which_revisions_can_be_restored_is_shown_before_there_is_one()
    {
        using var place = new SilentTarget("");
        var plan = new BackupPlan("m", TimeSpan.FromHours(1), default, [place], WithLog: true);
        await using RunningMember member = RunningMember.Open(
            MemberYard.Options, new SimDisk(), static error => Assert.Fail($"{error}"), TimeProvider.System,
            Logger.None);
        member.Attach(new MemberBackups(plan, member.View));
        var registry = new CollectorRegistry();
        MemberMetrics.Bind(registry, new ServerMetrics(registry.Factory()), member);
        using var text = new MemoryStream();
        await registry.CollectAndExportAsTextAsync(text);
        Assert.Contains("etcdnet_backup_log_timestamp_seconds{target=\"directory\"} 0\n", Encoding.UTF8.GetString(text.ToArray()), StringComparison.Ordinal);
        Assert.Contains(
            "etcdnet_backup_interval_seconds{target=\"directory\"} 3600\n",
            Encoding.UTF8.GetString(text.ToArray()),
            StringComparison.Ordinal);
        Assert.Contains(
            "etcdnet_backup_log_gaps_total{target=\"directory\"} 0",
            Encoding.UTF8.GetString(text.ToArray()),
            StringComparison.Ordinal);
    }

    /// <summary>A destination that blocks the calling thread in one operation, like a hung system call.</summary>
    private sealed class SilentTarget(string operation) : IBackupTarget
    {
        private readonly DirectoryTarget _inner = new("/backups", NewDisk(new SimDisk()));
        private readonly TaskCompletionSource _called = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _answer = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public string Location => _inner.Location;

        public string Kind => _inner.Kind;

        public Task Called => _called.Task;

        public void Answer() => _answer.TrySetResult();

        public Task VisitAsync(Action<string> visit, CancellationToken cancellation)
        {
            Pass("list");
            return _inner.VisitAsync(visit, cancellation);
        }

        public async Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
        {
            Pass("create");
            return new SilentFile(this, await _inner.CreateAsync(name, bytes, cancellation));
        }

        public IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(string name, CancellationToken cancellation)
        {
            Pass("read");
            return _inner.ReadAsync(name, cancellation);
        }

        public Task DeleteAsync(string name, CancellationToken cancellation) => _inner.DeleteAsync(name, cancellation);

        public void Dispose() => _inner.Dispose();

        private static Func<IDisk> NewDisk(SimDisk disk) => () => disk;

        private void Pass(string call)
        {
            if (call != operation)
                return;
            _called.TrySetResult();
            _answer.Task.GetAwaiter().GetResult();
        }

        private sealed class SilentFile(SilentTarget place, IBackupFile file) : IBackupFile
        {
            public Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
            {
                place.Pass("write");
                return file.WriteAsync(bytes, cancellation);
            }

            public Task CompleteAsync(CancellationToken cancellation)
            {
                place.Pass("complete");
                return file.CompleteAsync(cancellation);
            }

            public ValueTask DisposeAsync() => file.DisposeAsync();
        }
    }
}
