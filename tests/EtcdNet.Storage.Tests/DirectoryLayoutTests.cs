using System.Text;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests the auxiliary files in a data directory.</summary>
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
    public void A_member_opens_beside_the_hidden_files_of_an_early_build_and_leaves_them_alone()
    {
        SimDisk disk = NewMember();
        string[] files = AddEarlyFiles(disk);
        using DataDirectory directory = DataDirectory.Open(disk, Data, Log);
        DirectoryLayout.Update(disk, Data, Log);
        Assert.False(directory.IsNew);
        Assert.All(files, file => Assert.Equal([1], disk.Bytes(file)));
    }

    [Theory]
    [InlineData("/data/.importing/.lock")]
    [InlineData("/data/.importing/member/format")]
    public void An_interrupted_import_of_an_early_build_is_not_taken_for_an_empty_directory(string file)
    {
        var disk = new SimDisk();
        Put(disk, file, [1]);
        Action[] uses =
        [
            () => DataDirectory.Open(disk, Data).Dispose(),
            () => DirectoryCheck.Run(disk, new(Data, null)),
            () => NewDataDirectory.Begin(() => disk, Data, null, isForEtcd: false).Dispose(),
        ];

        Assert.True(DataDirectory.HasMember(disk, Data));
        Assert.All(uses, static use => Assert.Contains(
            "start EtcdNet 0.4.0", Assert.Throws<DataDirectoryException>(use).Message, StringComparison.Ordinal));
        Assert.Equal([file], disk.Files());
    }

    [Fact]
    public void A_lost_member_directory_is_detected()
    {
        SimDisk disk = NewMember();
        DirectoryLayout.Update(disk, Data, Log);
        Assert.False(DataDirectory.HasLostMember(disk, Data));
        disk.RemoveContents("/data/member");
        Assert.True(DataDirectory.HasLostMember(disk, Data));
        disk.DeleteDirectory("/data/member");
        Assert.True(DataDirectory.HasLostMember(disk, Data));
        disk.RemoveContents(Data);
        Assert.False(DataDirectory.HasLostMember(disk, Data));
    }

    /// <summary>Adds the hidden files of an early build of 0.1.0 that has imported etcd's data.</summary>
    internal static string[] AddEarlyFiles(SimDisk disk)
    {
        string[] files =
        [
            "/data/.touch/README", "/data/.EtcdNet-data-directory", "/data/.tokens", "/data/.tokens.new",
            "/log/.touch/README", "/log/.EtcdNet-log-directory.wal",
            "/data/.etcd-member/snap/db", "/log/.etcd-wal/0.wal",
        ];
        foreach (string file in files)
            Put(disk, file, [1]);
        return files;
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
