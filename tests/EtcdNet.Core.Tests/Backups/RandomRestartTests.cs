using EtcdNet.Core.Calls;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>
/// Stops, kills or cuts the power of a member with <c>--backup-log</c> at random points. Data and backups share a
/// simulated disk, so a crash interrupts both at once. Set ETCDNET_BACKUP_RESTARTS for more runs.
/// </summary>
public sealed class RandomRestartTests(ITestOutputHelper output)
{
    private const string Directory = "/backups";
    private static readonly TimeSpan s_hour = TimeSpan.FromHours(1);

    private readonly SimDisk _disk = new();
    private readonly RecordedLog _log = new();
    private long _acknowledged;

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task Every_revision_can_be_restored(int retention)
    {
        int seed = TestSeed.Next() ^ retention;
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        // A simulated disk has no history file, so the history is inherited at every start except the first.
        await (await StartAsync(plan: null)).DisposeAsync();
        for (int run = 0; run < Soak.Size("ETCDNET_BACKUP_RESTARTS", 16, soak: 100); run++)
            await RunAsync(random, retention);

        await using RunningMember original = await RestartAndStopAsync(retention);
        Assert.Empty(_log.Containing("gap in the archived log"));
        using var restorer = new Restorer(BackupFiles());
        BackupName[] backups = Backups();
        long last = original.Machine.Store.CurrentRevision;
        output.WriteLine($"revisions {backups[0].Revision} to {last}, {backups.Length} backups");
        Assert.InRange(_acknowledged, 1, last);
        restorer.AssertRestores(backups[0], last, original.Machine);
        foreach ((BackupName backup, BackupName next) in backups.Zip(backups.Skip(1)))
            restorer.AssertRestores(backup, next.Revision, original.Machine);
        Assert.Equal(last, restorer.Restore(backups[^1], last).Revision);
    }

    [Fact]
    public async Task A_clean_stop_saves_the_first_backup_if_it_is_still_missing()
    {
        bool isReachable = false;
        var target = new DirectoryTarget(Directory, () => isReachable ? _disk : throw new IOException("unreachable"));
        RunningMember member = await StartAsync(new BackupPlan("m", s_hour, default, [target], WithLog: true));
        await PutAsync(member, new Random(1));
        await Deadline.UntilAsync(() => _log.Containing("failed to save a backup").Length > 0, "a failed backup");
        isReachable = true;
        await member.DisposeAsync();
        Assert.Equal(_acknowledged, Assert.Single(Backups()).Revision);
    }

    private async Task RunAsync(Random random, int retention)
    {
        bool crashes = random.Next(3) > 0, isUnreachable = crashes && random.Next(4) == 0, hasEnded = false;
        var target = new DirectoryTarget(
            Directory, () => isUnreachable || hasEnded ? throw new IOException("unreachable") : _disk);
        // Backups are due either at startup and all the time, or not at all.
        TimeSpan interval = random.Next(4) == 0 ? TimeSpan.FromMilliseconds(1) : s_hour;
        var plan = new BackupPlan("m", interval, new BackupRetention(retention, default), [target], WithLog: true)
        {
            LogInterval = random.Next(2) == 0 ? TimeSpan.FromMilliseconds(1) : s_hour,
        };
        var failed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        RunningMember member = await StartAsync(plan, _ => failed.TrySetResult());
        if (crashes)
            FailDiskAfter(random.Next(isUnreachable ? 150 : 20), random.Next(2) == 0 ? Directory : "/");
        var writes = new Random(random.Next());
        for (int left = random.Next(40); left > 0 && _disk.StoppedBy is null; left--)
            await Task.WhenAny(PutAsync(member, writes), failed.Task).WaitAsync(Deadline.Limit);
        if (!crashes)
        {
            await member.DisposeAsync();
            await AssertAcknowledgedIsRestorableAsync();
            return;
        }
        FailDiskAfter(0, "/");
        Assert.True(await member.AbandonAsync());
        hasEnded = true;
        if (random.Next(2) == 0)
            _disk.Crash(writes);
        _disk.Kill();
    }

    private async Task AssertAcknowledgedIsRestorableAsync()
    {
        using var restorer = new Restorer(BackupFiles());
        await using RunningMember original = await StartAsync(plan: null, disk: _disk.Clone());
        restorer.AssertRestores(Backups()[^1], _acknowledged, original.Machine);
    }

    /// <summary>
    /// Archives what the last crash left, checks that the archive releases the WAL, and returns a member with the final
    /// state.
    /// </summary>
    private async Task<RunningMember> RestartAndStopAsync(int retention)
    {
        var target = new DirectoryTarget(Directory, () => _disk);
        var plan = new BackupPlan("m", s_hour, new BackupRetention(retention, default), [target], WithLog: true);
        await (await StartAsync(plan)).DisposeAsync();
        // A checkpoint or a timer removes archived segments, and every earlier run may have ended before that.
        SimDisk copy = _disk.Clone();
        await using (await StartAsync(plan with { Targets = [new DirectoryTarget(Directory, () => copy)] }, disk: copy))
        {
            await Deadline.UntilAsync(
                () => !MemberYard.Segments(copy).Any(static path => path.Contains("/wal/0000000000000000-")),
                "the release of the first WAL segment");
        }
        return await StartAsync(plan: null);
    }

    private async Task<RunningMember> StartAsync(BackupPlan? plan, Action<Exception>? fatal = null, IDisk? disk = null)
    {
        MemberOptions options = MemberYard.Options with
        {
            LogSegmentBytes = 32 << 10,
            CheckpointAfterBytes = 8 << 10,
        };
        fatal ??= static error => Assert.Fail(error.ToString());
        RunningMember member = RunningMember.Open(options, disk ?? _disk, fatal, TimeProvider.System, _log.Logger);
        member.Attach(new MemberBackups(plan, member.View));
        await member.StartAsync(CancellationToken.None).WaitAsync(Deadline.Limit);
        return member;
    }

    /// <summary>Makes the disk fail after the given number of changes under a path.</summary>
    private void FailDiskAfter(int changes, string below) => _disk.BeforeChange = (operation, path) =>
    {
        if (path.StartsWith(below, StringComparison.Ordinal) && changes-- <= 0)
            throw new DiskFailedException(operation, path, "crash (planted)");
    };

    private async Task PutAsync(RunningMember member, Random random)
    {
        byte[] value = new byte[random.Next(2000)];
        random.NextBytes(value);
        ByteString key = ByteString.CopyFromUtf8($"key{random.Next(9)}");
        var put = new PutRequest { Key = key, Value = ByteString.CopyFrom(value) };
        _acknowledged = (await member.Services.Kv.PutAsync(put, new CallContext())).Header.Revision;
    }

    private Dictionary<string, byte[]> BackupFiles() =>
        _disk.List(Directory).ToDictionary(static name => name, name => _disk.Bytes($"{Directory}/{name}"));

    private BackupName[] Backups() =>
        [.. _disk.List(Directory).Select(BackupName.Parse).OfType<BackupName>().OrderBy(static name => name.Sequence)];
}
