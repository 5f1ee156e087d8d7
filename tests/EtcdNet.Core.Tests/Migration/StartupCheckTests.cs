using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>A restore or import succeeds only if its result starts, and a failed import leaves etcd usable.</summary>
public sealed class StartupCheckTests
{
    private const string Key = "a key that is easy to find";
    private static readonly byte[] s_database = new EtcdRows().Put(2, Key).ToBytes();

    [Fact]
    public void A_restore_whose_result_is_damaged_creates_nothing()
    {
        using var directory = new TempDirectory();
        ProgressMeter progress = BeforeCheck(() =>
        {
            foreach (string file in Directory.GetFiles(directory.At("data"), "*", SearchOption.AllDirectories)
                .Where(IsInStore))
            {
                byte[] bytes = File.ReadAllBytes(file);
                DamageKey(bytes);
                File.WriteAllBytes(file, bytes);
            }
        });

        var error = Assert.Throws<DataDirectoryException>(() => EtcdRows.Restore(s_database, directory, progress));

        Assert.StartsWith("the new member would not start: ", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(directory.At("data")));
    }

    [Fact]
    public void An_import_whose_result_is_damaged_changes_nothing()
    {
        EtcdOnDisk etcd = NewEtcd();
        ProgressMeter progress = BeforeCheck(() =>
        {
            foreach (string file in etcd.Disk.Files().Where(IsInStore))
                etcd.Disk.Corrupt(file, DamageKey);
        });

        var error = Assert.Throws<DataDirectoryException>(
            () => etcd.Import(EtcdOnDisk.Options with { Progress = progress }));

        Assert.StartsWith("the new member would not start: ", error.Message, StringComparison.Ordinal);
        Assert.Equal(["member"], etcd.Disk.List(EtcdOnDisk.Root));
        Assert.True(CanEtcdStart(etcd.Disk));
    }

    [Fact]
    public void An_import_with_a_committed_entry_that_cannot_be_applied_changes_nothing()
    {
        EtcdOnDisk etcd = NewEtcd();
        // The entry has a request header and an unknown request, field 2000.
        etcd.Log.Entry(6, 2, [0xa2, 0x06, 0x02, 0x08, 0x01, 0x82, 0x7d, 0x00]).State(2, 7, 6);

        var error = Assert.Throws<DataDirectoryException>(() => etcd.Import());

        Assert.Contains("cannot be applied", error.Message, StringComparison.Ordinal);
        Assert.True(CanEtcdStart(etcd.Disk));
    }

    /// <summary>The second entry removes the member, which its startup has to handle.</summary>
    [Fact]
    public void The_check_reports_its_phases_and_does_not_keep_what_it_applies()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7, 8);
        var removal = new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = 7 };
        etcd.Log.Entry(6, 2, EtcdOnDisk.Put("new").ToByteArray())
            .Entry(7, 2, removal.ToByteArray(), EntryType.EntryConfChange).State(2, 7, 7);
        var (progress, phases) = (new ProgressMeter(), new List<string?>());
        progress.PhaseChanged += () => phases.Add(progress.Current?.Name);

        etcd.Import(EtcdOnDisk.Options with { Progress = progress });

        Assert.Equal(
            ["reading the WAL", "verifying the store", "building the key index", "replaying the WAL", null],
            phases.SkipWhile(static phase => phase != StartupCheck.Phase).Skip(1));
        using StoppedMember member = StoppedMember.Open(EtcdOnDisk.Options, etcd.Disk);
        Assert.Equal((5ul, 3L), (member.Machine.ConsistentIndex, member.Machine.Store.LiveKeys));
        member.Replay(member.Committed, progress: null);
        Assert.Equal((7ul, 4L), (member.Machine.ConsistentIndex, member.Machine.Store.LiveKeys));
    }

    [Fact]
    public void After_a_failed_write_in_the_check_or_the_swap_etcd_can_start_or_the_import_resumes()
    {
        (int unchanged, int finished) = (0, 0);
        for (int failing = 1; ; failing++)
        {
            EtcdOnDisk etcd = NewEtcd();
            SimDisk disk = etcd.Disk;
            etcd.Log.Store(disk, "/data/member/wal");
            int changes = 0;
            ProgressMeter progress = BeforeCheck(() => disk.BeforeChange = (_, _) =>
            {
                if (Interlocked.Increment(ref changes) == failing)
                    throw new IOException("injected");
            });
            if (Record.Exception(() => Import(disk, progress)) is null && changes < failing)
                break;
            disk.Kill();
            bool isMoved = !disk.FileExists("/data/member/snap/db");
            Assert.True(isMoved || CanEtcdStart(disk), $"change {failing} left etcd unable to start");
            (unchanged, finished) = isMoved ? (unchanged, finished + 1) : (unchanged + 1, finished);
            Import(disk, progress: null);
            using StoppedMember member = StoppedMember.Open(EtcdOnDisk.Options, disk);
            Assert.Equal(1, member.Machine.Store.LiveKeys);
        }
        Assert.True(unchanged > 0 && finished > 0);
    }

    private static void Import(SimDisk disk, ProgressMeter? progress)
    {
        EtcdImporter.RunIfDue(
            EtcdOnDisk.Options with { Progress = progress }, NewDisk, TimeProvider.System, Serilog.Core.Logger.None,
            CancellationToken.None);

        IDisk NewDisk()
        {
            if (disk.StoppedBy is not null)
                disk.Kill();
            return disk;
        }
    }

    private static EtcdOnDisk NewEtcd()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        etcd.StoreDatabase(s_database);
        return etcd;
    }

    // A file named "proxy" makes etcd exit.
    private static bool CanEtcdStart(SimDisk disk) =>
        !disk.FileExists("/data/proxy") && disk.List("/data/member").SequenceEqual(["snap", "wal"])
        && disk.Bytes("/data/member/snap/db").AsSpan().SequenceEqual(s_database);

    private static bool IsInStore(string file) => file.Split('/', '\\').Contains("store");

    private static void DamageKey(byte[] file)
    {
        if (file.AsSpan().IndexOf(ByteString.CopyFromUtf8(Key).Span) is >= 0 and var at)
            file[at] ^= 1;
    }

    private static ProgressMeter BeforeCheck(Action action)
    {
        var progress = new ProgressMeter();
        progress.PhaseChanged += () =>
        {
            if (progress.Current?.Name == StartupCheck.Phase)
                action();
        };
        return progress;
    }
}
