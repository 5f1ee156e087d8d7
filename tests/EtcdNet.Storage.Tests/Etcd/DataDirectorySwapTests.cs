using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Etcd;

/// <summary>Tests that replacing etcd's data directories completes after any interruption.</summary>
public sealed class DataDirectorySwapTests(ITestOutputHelper output)
{
    private const string Root = "/data";
    private const string KeptMember = "/data/fixtures/etcdnet/etcd-member";
    private const string WalName = "0000000000000000-0000000000000000.wal";

    [Theory]
    [InlineData(null)]
    [InlineData("/log")]
    [InlineData("/data/wal")]
    public void After_a_crash_at_any_step_the_next_start_brings_it_to_its_end(string? logDirectory)
    {
        (int again, int finished) = (0, 0);
        int step = 0;
        for (bool crashed = true; crashed; step++)
        {
            SimDisk disk = NewEtcd(logDirectory);
            crashed = CrashAt(disk, logDirectory, step);
            disk.Crash(new Random(step));
            Assert.Empty(DirectoryLayoutTests.HiddenNames(disk, Root, logDirectory));
            // etcd must never find an unprotected directory without a member.
            Assert.True(disk.DirectoryExists("/data/member") || disk.FileExists("/data/proxy"));
            bool begins = TakeOver(disk, logDirectory);
            (again, finished) = begins ? (again + 1, finished) : (again, finished + 1);
            AssertMember(disk, logDirectory, step);
        }
        output.WriteLine($"{step} steps: {again} began again, {finished} went on");
        Assert.True(again > 5 && finished > 5, $"{again} began again, {finished} went on");
    }

    [Fact]
    public void Only_one_process_does_it()
    {
        SimDisk disk = NewEtcd(null);
        using DataDirectorySwap? first = DataDirectorySwap.Begin(disk, Root, null);
        Assert.NotNull(first);
        Assert.Contains("another process is importing", Assert.Throws<DataDirectoryException>(() => DataDirectorySwap.Begin(disk, Root, null)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void No_import_begins_beside_that_of_an_early_build()
    {
        SimDisk disk = NewEtcd(null);
        disk.CreateDirectory("/data/.importing");
        var error = Assert.Throws<DataDirectoryException>(() => DataDirectorySwap.Begin(disk, Root, null));
        Assert.Contains("holds .importing", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Directories_of_EtcdNet_and_empty_ones_are_left_alone()
    {
        var disk = new SimDisk();
        Assert.Null(DataDirectorySwap.Begin(disk, Root, null));
        using (var member = new ToyMember(disk, Root, ToyMember.SimOptions))
            member.Write(new Random(1), 3, 100);
        long changes = disk.Changes;
        Assert.False(DataDirectorySwap.IsDue(disk, Root));
        Assert.Null(DataDirectorySwap.Begin(disk, Root, null));
        Assert.Equal(changes, disk.Changes);
    }

    /// <summary>Runs the swap with a crash at the given step. Returns true if the crash interrupted it.</summary>
    private static bool CrashAt(SimDisk disk, string? logDirectory, int step)
    {
        int steps = 0;
        // Count only the steps that move files into place. Building the staged member is tested separately.
        disk.BeforeChange = (_, path) =>
        {
            bool isStaged = path.Contains("/unfinished-import/member/", StringComparison.Ordinal)
                || path.Contains("/unfinished-import/wal/", StringComparison.Ordinal);
            if (!isStaged && steps++ >= step)
                throw new IOException("the machine is off");
        };
        try
        {
            TakeOver(disk, logDirectory);
            return false;
        }
        catch (Exception error) when (error is IOException or DataDirectoryException)
        {
            return true;
        }
    }

    /// <summary>Runs the swap as startup does. Returns false if it only had to finish an earlier swap.</summary>
    private static bool TakeOver(SimDisk disk, string? logDirectory)
    {
        using DataDirectorySwap? handover = DataDirectorySwap.Begin(disk, Root, logDirectory);
        if (handover is null)
            return false;
        DataDirectoryBuilder.Make(
            disk, handover.Staging, ToyMember.SimOptions with { LogDirectory = handover.StagingLog }, ToyMember.Identity,
            static _ => new StateImage(900, 6, 1, 0, 0, 0, 0, new SmallState { CompactRevision = -1 }.ToByteArray()), static _ => (new HardState(6, 0, 900), []));
        handover.Complete();
        return true;
    }

    private static void AssertMember(SimDisk disk, string? logDirectory, int step)
    {
        using (MemberFiles files = MemberFiles.Open(disk, Root, ToyMember.SimOptions with { LogDirectory = logDirectory }))
        {
            files.Start(ToyMember.Identity, static (_, checkpoint) => Assert.Equal(900ul, checkpoint!.Image.AppliedIndex));
            Assert.Empty(files.Problems);
            Assert.True(disk.FileExists("/data/member/snap"));
            DirectoryLayout.Update(disk, Root, logDirectory);
        }
        Assert.True(Kept(disk, logDirectory) == 2, $"step {step}: etcd's files are not kept whole: {string.Join(' ', disk.Files())}");
        Assert.Equal(["fixtures", "member"], disk.List(Root).Where(name => $"{Root}/{name}" != logDirectory));
        Assert.DoesNotContain(disk.Files(), static path => path.Contains("import", StringComparison.Ordinal));
        Assert.Empty(DirectoryLayoutTests.HiddenNames(disk, logDirectory));
        Assert.False(DataDirectorySwap.IsDue(disk, Root));
    }

    /// <summary>Returns how many of etcd's two files are in the location where they are preserved.</summary>
    private static int Kept(SimDisk disk, string? logDirectory) => disk.Files().Count(path =>
        path == $"{KeptMember}/snap/db"
        || path == (logDirectory is null ? $"{KeptMember}/wal/" : $"{logDirectory}/etcd-wal/") + WalName);

    private static SimDisk NewEtcd(string? logDirectory)
    {
        var disk = new SimDisk();
        string log = logDirectory ?? "/data/member/wal";
        foreach (string directory in new[] { Root, "/data/member", "/data/member/snap", log })
            disk.CreateDirectory(directory);
        disk.Put("/data/member/snap/db", [1]);
        disk.Put($"{log}/{WalName}", [2]);
        return disk;
    }
}
