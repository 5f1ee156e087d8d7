using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests;

/// <summary>
/// Tests that a command creates a data directory completely or not at all, wherever it is interrupted.
/// </summary>
public sealed class NewDataDirectoryTests(ITestOutputHelper output)
{
    private const string Root = "/data";

    [Theory]
    [InlineData(null)]
    [InlineData("/logs/log")]
    [InlineData("/data/wal")]
    [InlineData("/data/member/wal")]
    public void After_a_crash_at_any_step_there_is_a_whole_member_or_the_command_makes_one(string? logDirectory)
    {
        (int whole, int again) = (0, 0);
        int step = 0;
        for (bool crashed = true; crashed; step++)
        {
            var disk = new SimDisk();
            crashed = CrashAt(disk, logDirectory, step);
            disk.Crash(new Random(step));
            Assert.Empty(DirectoryLayoutTests.HiddenNames(disk, Root, logDirectory));
            if (DataDirectory.HasMember(disk, Root))
            {
                whole++;
            }
            else
            {
                if (disk.DirectoryExists(Root) && disk.List(Root).Count > 1)
                    Assert.Throws<DataDirectoryException>(() => MemberFiles.Open(disk, Root, ToyMember.SimOptions));
                Make(disk, logDirectory);
                again++;
            }
            using MemberFiles files = MemberFiles.Open(disk, Root, ToyMember.SimOptions with { LogDirectory = logDirectory });
            files.Start(ToyMember.Identity, static (_, checkpoint) => Assert.Equal(900ul, checkpoint!.Image.AppliedIndex));
            Assert.Empty(files.Problems);
        }
        output.WriteLine($"{step} steps: {whole} whole, {again} made again");
        Assert.True(whole > 3 && again > 3, $"{whole} whole, {again} made again");
    }

    [Fact]
    public void A_command_that_fails_leaves_nothing_and_no_other_may_work_there_meanwhile()
    {
        var disk = new SimDisk();
        using (NewDataDirectory.Begin(() => disk, Root, "/log", isForEtcd: false))
            Assert.Contains("is being created by another process", Assert.Throws<DataDirectoryException>(() => NewDataDirectory.Begin(() => disk, Root, "/log", isForEtcd: false)).Message, StringComparison.Ordinal);
        Assert.Empty(disk.Files());
        Assert.False(disk.DirectoryExists(Root) || disk.DirectoryExists("/log"));
    }

    [Theory]
    [InlineData("/data/member/format", "not empty")]
    [InlineData("/data/switching-to-etcd/member/snap/db", "it holds switching-to-etcd")]
    [InlineData("/log/0000000000000000-0000000000000000.wal", "holds a WAL")]
    [InlineData("/log/wal/synced", "holds a WAL")]
    public void What_is_there_stays(string file, string reason)
    {
        var disk = new SimDisk();
        for (string directory = Path.GetDirectoryName(file)!; directory != "/"; directory = Path.GetDirectoryName(directory)!)
            disk.CreateDirectory(directory);
        disk.Put(file, [1]);
        Assert.Contains(reason, Assert.Throws<DataDirectoryException>(() => NewDataDirectory.Begin(() => disk, Root, "/log", isForEtcd: false)).Message, StringComparison.Ordinal);
        Assert.Equal([file], disk.Files());
    }

    [Fact]
    public void Hidden_files_of_an_early_build_do_not_block_a_restore()
    {
        var disk = new SimDisk();
        DirectoryLayoutTests.AddEarlyFiles(disk);
        Make(disk, null);
        Assert.True(DataDirectory.HasMember(disk, Root));
        Assert.Equal([1], disk.Bytes("/data/.etcd-member/snap/db"));
    }

    /// <summary>Runs the command with a crash at the given step. Returns true if the crash interrupted it.</summary>
    private static bool CrashAt(SimDisk disk, string? logDirectory, int step)
    {
        int steps = 0;
        // Count only the steps that move files into place. Building the staged member is tested separately.
        disk.BeforeChange = (_, path) =>
        {
            if (!path.Contains("/unfinished-restore/member/", StringComparison.Ordinal) && !path.Contains("-restore/wal/", StringComparison.Ordinal) && steps++ >= step)
                throw new IOException("the machine is off");
        };
        try
        {
            Make(disk, logDirectory);
            return false;
        }
        catch (Exception error) when (error is IOException or DataDirectoryException)
        {
            return true;
        }
    }

    private static void Make(SimDisk disk, string? logDirectory)
    {
        using NewDataDirectory made = NewDataDirectory.Begin(() => disk, Root, logDirectory, isForEtcd: false);
        DataDirectoryBuilder.Make(
            disk, made.Staging, ToyMember.SimOptions with { LogDirectory = made.StagingLog }, ToyMember.Identity,
            static _ => new StateImage(900, 6, 1, 0, 0, 0, 0, new SmallState { CompactRevision = -1 }.ToByteArray()), static _ => (new HardState(6, 0, 900), []));
        made.Complete();
    }
}
