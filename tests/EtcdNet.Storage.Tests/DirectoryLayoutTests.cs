using System.Text;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests the auxiliary files in a data directory, and the migration of legacy hidden files.</summary>
public sealed class DirectoryLayoutTests
{
    private const string Data = "/data";
    private const string Log = "/log";

    /// <summary>The top-level entries that <c>rm -rf DIR/*</c> would leave behind.</summary>
    internal static string[] HiddenNames(SimDisk disk, params string?[] directories) =>
        [.. directories.OfType<string>().Where(disk.DirectoryExists).SelectMany(disk.List).Where(IsHidden)];

    /// <summary>Writes a file and creates its parent directories.</summary>
    internal static void Put(SimDisk disk, string path, byte[] bytes)
    {
        for (string directory = Path.GetDirectoryName(path)!; directory != "/";)
        {
            disk.CreateDirectory(directory);
            directory = Path.GetDirectoryName(directory)!;
        }
        disk.Put(path, bytes);
    }

    [Fact]
    public void The_files_are_created_once_and_the_directories_still_open()
    {
        SimDisk disk = NewMember();
        DirectoryLayout.Update(disk, Data, Log);
        foreach (string guard in new[] { "/data/member/snap", "/log/EtcdNet.wal" })
            Assert.Contains("etcdnet export", Encoding.UTF8.GetString(disk.Bytes(guard)), StringComparison.Ordinal);
        Assert.Empty(HiddenNames(disk, Data, Log));
        long changes = disk.Changes;
        DirectoryLayout.Update(disk, Data, Log);
        Assert.Equal(changes, disk.Changes);
        using DataDirectory again = DataDirectory.Open(disk, Data, Log);
        Assert.False(again.IsNew);
    }

    [Fact]
    public void A_WAL_inside_the_data_directory_gets_no_guard_file()
    {
        var disk = new SimDisk();
        using DataDirectory directory = DataDirectory.Open(disk, Data, "/data/member/wal");
        DirectoryLayout.Update(disk, Data, "/data/member/wal");
        Assert.Empty(disk.List("/data/member/wal"));
    }

    [Fact]
    public void A_crash_at_any_step_of_the_migration_keeps_the_data_and_a_guard()
    {
        int step = 0;
        for (bool crashed = true; crashed; step++)
        {
            SimDisk disk = NewMember();
            AddLegacyFiles(disk);
            int remaining = step;
            disk.BeforeChange = (_, _) => _ = remaining-- > 0 ? 0 : throw new IOException("power loss");
            crashed = Record.Exception(() => DirectoryLayout.Update(disk, Data, Log)) is IOException;
            disk.Crash(new Random(step));

            Assert.True(disk.FileExists("/data/member/snap") || disk.DirectoryExists("/data/.touch"));
            Assert.True(disk.FileExists("/log/EtcdNet.wal") || disk.FileExists("/log/.EtcdNet-log-directory.wal"));
            using DataDirectory directory = DataDirectory.Open(disk, Data, Log);
            DirectoryLayout.Update(disk, Data, Log);
            Assert.False(directory.IsNew);
            Assert.Empty(HiddenNames(disk, Data, Log));
            Assert.Equal([1], disk.Bytes("/data/fixtures/etcdnet/etcd-member/snap/db"));
            Assert.Equal([2], disk.Bytes("/data/fixtures/etcdnet/etcd-member-2/snap/db"));
            Assert.Equal([3], disk.Bytes("/log/etcd-wal/0.wal"));
        }
        Assert.True(step > 20, $"only {step} steps");
    }

    [Fact]
    public void Hidden_files_of_the_operator_are_left_alone()
    {
        SimDisk disk = NewMember();
        Put(disk, "/data/.etcd-member-notes", [1]);
        Put(disk, "/data/.snapshot/hourly", [1]);
        DirectoryLayout.Update(disk, Data, Log);
        Assert.Equal([".etcd-member-notes", ".snapshot"], HiddenNames(disk, Data));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_lost_member_directory_is_detected(bool isLegacy)
    {
        SimDisk disk = NewMember();
        if (isLegacy)
            AddLegacyFiles(disk);
        else
            DirectoryLayout.Update(disk, Data, Log);
        Assert.False(DataDirectory.HasLostMember(disk, Data));
        disk.RemoveContents("/data/member");
        Assert.True(DataDirectory.HasLostMember(disk, Data));
        disk.DeleteDirectory("/data/member");
        Assert.True(DataDirectory.HasLostMember(disk, Data));
        disk.RemoveContents(Data);
        Assert.False(DataDirectory.HasLostMember(disk, Data));
    }

    /// <summary>Adds the hidden files of an older release that has imported etcd's data twice.</summary>
    internal static void AddLegacyFiles(SimDisk disk)
    {
        string[] files =
        [
            "/data/.touch/README", "/data/.EtcdNet-data-directory", "/data/.tokens", "/data/.tokens.new",
            "/log/.touch/README", "/log/.EtcdNet-log-directory.wal",
        ];
        foreach (string file in files)
            Put(disk, file, [0]);
        Put(disk, "/data/.etcd-member/snap/db", [1]);
        Put(disk, "/data/.etcd-member-2/snap/db", [2]);
        Put(disk, "/log/.etcd-wal/0.wal", [3]);
    }

    private static bool IsHidden(string name) => name[0] == '.';

    private static SimDisk NewMember()
    {
        var disk = new SimDisk();
        using MemberFiles files = MemberFiles.Open(disk, Data, ToyMember.SimOptions with { LogDirectory = Log });
        files.Start(ToyMember.Identity, static (_, _) => { });
        return disk;
    }
}
