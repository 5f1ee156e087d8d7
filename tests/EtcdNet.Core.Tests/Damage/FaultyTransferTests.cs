using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.Backups;
using EtcdNet.Raft;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Damage;

/// <summary>
/// Fails each disk operation of a catch-up, a repair and a backup in turn. A member must stop if its own disk has
/// failed, keep serving if another one has, and have every acknowledged write after a power loss.
/// </summary>
public sealed class FaultyTransferTests(ITestOutputHelper output)
{
    private const string Backups = "/backups";

    private readonly ConcurrentQueue<Exception> _fatal = [];
    private readonly HashSet<(string Kind, int Number)> _tried = [];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_stops_if_its_disk_fails_during_a_catch_up(bool fromEtcd)
    {
        LaggingMember lagging = await LaggingMember.CreateAsync(fromEtcd);
        await FailEachOperationAsync(async random =>
        {
            SimDisk disk = lagging.Disk.Clone();
            bool isAcknowledged = await CatchUpAsync(lagging, disk, fails: true);
            DiskFailedException? failure = disk.StoppedBy;
            disk.Crash(random);
            uint hash = RecoveredHash(lagging.Options, disk);
            Assert.True(hash == lagging.NewHash || (hash == lagging.OldHash && !isAcknowledged), failure?.Summary);
            Assert.True(await CatchUpAsync(lagging, disk, fails: false));
            disk.Crash(random);
            Assert.Equal(lagging.NewHash, RecoveredHash(lagging.Options, disk));
            return failure;
        });
    }

    [Fact]
    public async Task A_member_stops_if_its_disk_fails_during_a_repair()
    {
        LaggingMember lagging = await LaggingMember.CreateAsync(fromEtcd: false);
        foreach (string path in lagging.Disk.Files().Where(static path => path.Contains("/log.0")))
            lagging.Disk.Corrupt(path, static bytes => Array.Fill(bytes, (byte)1));
        await FailEachOperationAsync(async random =>
        {
            SimDisk disk = lagging.Disk.Clone();
            var peer = new Peer(lagging.Snapshot);
            FailNextOperation(disk);
            try
            {
                RunningMember member = Open(lagging.Options with { States = peer }, disk);
                Assert.Equal(1, peer.Requests);
                await AbandonAsync(member, disk);
            }
            catch (Exception error) when (
                error is DiskFailedException or DataDirectoryException { InnerException: DiskFailedException })
            {
                // Asking the peers again cannot help a member whose disk has failed.
                Assert.InRange(peer.Requests, 0, 1);
            }
            DiskFailedException? failure = disk.StoppedBy;
            disk.Crash(random);
            Assert.Equal(lagging.NewHash, RecoveredHash(lagging.Options with { States = peer }, disk));
            return failure;
        });
    }

    [Fact]
    public async Task A_member_keeps_serving_if_the_destination_fails_during_a_backup()
    {
        // A simulated disk has no history file, so the history is inherited at every start except the first.
        var founded = new SimDisk();
        await using (RunningMember first = Open(MemberYard.Options, founded))
            await first.StartAsync(CancellationToken.None).WaitAsync(Deadline.Limit);
        await FailEachOperationAsync(async random =>
        {
            (SimDisk disk, SimDisk destination) = (founded.Clone(), new SimDisk());
            FailNextOperation(destination);
            (long revision, DiskFailedException? failure) = await BackUpAsync(disk, destination);
            Assert.Empty(_fatal);
            disk.Crash(random);
            await using RunningMember restarted = Open(MemberYard.Options, disk);
            await restarted.StartAsync(CancellationToken.None).WaitAsync(Deadline.Limit);
            Assert.Equal(revision, restarted.Machine.Store.CurrentRevision);
            IReadOnlyList<string> names = destination.List(Backups);
            using var restorer =
                new Restorer(names.ToDictionary(static name => name, name => destination.Bytes($"{Backups}/{name}")));
            BackupName newest = names.Select(BackupName.Parse).OfType<BackupName>().MaxBy(static b => b.Sequence)!;
            restorer.AssertRestores(newest, revision, restarted.Machine);
            return failure;
        });
    }

    [Fact]
    public async Task A_member_stops_if_its_disk_fails_while_nothing_waits_for_it()
    {
        var disk = new SimDisk();
        RunningMember member = Open(MemberYard.Options, disk);
        FailNextOperation(disk);

        Assert.Throws<DiskFailedException>(() => disk.Delete("/data/unused"));

        Assert.Same(disk.StoppedBy, Assert.Single(_fatal));
        Assert.True(await member.AbandonAsync());
    }

    private static uint RecoveredHash(MemberOptions options, SimDisk disk)
    {
        using MemberStorage storage = MemberStorage.Open(options, disk, TimeProvider.System, Logger.None, null);
        StateDump.ApplyAll(storage, ulong.MaxValue);
        return storage.Machine.HashKv(0).Hash;
    }

    /// <summary>Repeats a run, which returns its failure, until it has no operation left to fail.</summary>
    private async Task FailEachOperationAsync(Func<Random, Task<DiskFailedException?>> run)
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var failed = new List<string>();
        while (await run(random) is { } failure)
        {
            output.WriteLine($"{failed.Count}: {failure.Summary}");
            failed.Add(failure.Operation);
        }
        Assert.Superset(new HashSet<string> { "open", "write", "fdatasync", "rename", "fsync" }, failed.ToHashSet());
    }

    /// <summary>
    /// Fails the first operation that no earlier run has failed. Each kind of operation on each kind of file is counted
    /// separately, because background threads change the overall order.
    /// </summary>
    private void FailNextOperation(SimDisk disk)
    {
        var counts = new Dictionary<string, int>(StringComparer.Ordinal);
        disk.BeforeChange = (operation, path) =>
        {
            string kind = operation + string.Concat(path.Where(static letter => !char.IsDigit(letter)));
            if (!_tried.Add((kind, counts[kind] = counts.GetValueOrDefault(kind) + 1)))
                return;
            string reason = _tried.Count % 2 == 0 ? "Input/output error" : FileErrors.FullReasons[0];
            throw new DiskFailedException(operation, path, reason);
        };
    }

    private RunningMember Open(MemberOptions options, SimDisk disk)
    {
        _fatal.Clear();
        return RunningMember.Open(options, disk, _fatal.Enqueue, TimeProvider.System, Logger.None);
    }

    /// <summary>Sends the snapshot once, and returns whether the member has acknowledged it.</summary>
    private async Task<bool> CatchUpAsync(LaggingMember lagging, SimDisk disk, bool fails)
    {
        ConcurrentQueue<Message> sent = [];
        var network = new LocalNetwork
        {
            Drops = message =>
            {
                sent.Enqueue(message);
                return true;
            },
        };
        RunningMember member = Open(lagging.Options, disk);
        network.Join(member);
        _ = member.StartAsync(CancellationToken.None);
        if (fails)
            FailNextOperation(disk);
        using var stream = new MemoryStream(lagging.Snapshot);
        try
        {
            member.Peers.ReceiveSnapshot(lagging.Message.From, lagging.Message, stream);
        }
        catch (DiskFailedException)
        {
            // The transport answers the leader with an error and carries on.
        }
        await Deadline.UntilAsync(() => disk.StoppedBy is not null || IsInstalled(), "the end of the catch-up");
        await AbandonAsync(member, disk);
        return IsAcknowledged();

        bool IsInstalled() => IsAcknowledged() && member.Machine.AppliedIndex == lagging.SnapshotIndex;

        bool IsAcknowledged() => sent.Any(message =>
            message is { Type: MessageType.AppResp, Reject: false } && message.Index == lagging.SnapshotIndex);
    }

    /// <summary>Ends a member, which must have reported the failure of its disk and nothing else.</summary>
    private async Task AbandonAsync(RunningMember member, SimDisk disk)
    {
        disk.BeforeChange = null;
        if (disk.StoppedBy is { } failure)
            await Deadline.UntilAsync(() => _fatal.Contains(failure), $"the member to report {failure.Summary}");
        await member.AbandonAsync();
        Assert.True(disk.StoppedBy is not null || _fatal.IsEmpty, string.Join('\n', _fatal));
    }

    /// <summary>
    /// Writes until a backup and a log file are saved or the destination has failed. Then writes once more, repairs the
    /// destination and stops. Returns the last acknowledged revision and the failure.
    /// </summary>
    private async Task<(long, DiskFailedException?)> BackUpAsync(SimDisk disk, SimDisk destination)
    {
        var target = new DirectoryTarget(Backups, () => destination);
        var plan = new BackupPlan("m", TimeSpan.FromHours(1), default, [target], WithLog: true)
        {
            LogInterval = TimeSpan.FromMilliseconds(1),
        };
        await using RunningMember member = Open(MemberYard.Options, disk);
        member.Attach(new MemberBackups(plan, member.View));
        await member.StartAsync(CancellationToken.None).WaitAsync(Deadline.Limit);
        await Deadline.UntilAsync(() => HasFailedOrSaved(1), "a backup");
        await ClusterWorld.PutOnceAsync(member, "k", "during the backup");
        await Deadline.UntilAsync(() => HasFailedOrSaved(3), "the log");
        DiskFailedException? failure = destination.StoppedBy;
        await ClusterWorld.PutOnceAsync(member, "k", "after the failure");
        destination.Kill();
        return (member.Machine.Store.CurrentRevision, failure);

        bool HasFailedOrSaved(int files) => destination.StoppedBy is not null
            || destination.List(Backups).Count(static name => Path.GetExtension(name) != ".part") >= files;
    }

    private sealed class Peer(byte[] state) : IStateSource
    {
        public CancellationToken Stop => CancellationToken.None;

        public int Requests { get; private set; }

        public void Listen(ulong member)
        {
        }

        public Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl, ulong history)
        {
            Requests++;
            return new MemoryStream(state);
        }
    }
}
