using System.Diagnostics;
using System.Runtime.Versioning;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;

namespace EtcdNet.Storage.Tests.Disk;

/// <summary>
/// Tests what the simulated disk does not model: links, mount points and locks held by other programs.
/// </summary>
public abstract class FileDiskTests(DiskKind kind) : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FileDisk _disk = kind.Create();

    public void Dispose()
    {
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public void Links_and_mount_points_are_elsewhere()
    {
        string plain = Directory.CreateDirectory(Path.Combine(_directory.Path, "plain")).FullName;
        string link = Directory.CreateSymbolicLink(Path.Combine(_directory.Path, "link"), plain).FullName;
        Assert.Equal((false, true, true), (_disk.IsLinkOrMountPoint(plain), _disk.IsLinkOrMountPoint(link), _disk.IsLinkOrMountPoint("/proc")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Large_files_are_synced_and_given_back_in_steps(bool isUrgent)
    {
        string path = Path.Combine(_directory.Path, "large");
        byte[] bytes = new byte[3_500_000];
        new Random(1).NextBytes(bytes);
        using (IDiskFile file = _disk.Open(path, DiskOpenMode.Create))
        {
            file.Write(0, bytes);
            file.SyncInSteps(0, bytes.Length, () => isUrgent);
            Assert.Equal(bytes, _disk.ReadAll(path, bytes.Length));
            if (file.TryPunchHoleInSteps(0, 2 << 20, () => isUrgent))
                bytes.AsSpan(0, 2 << 20).Clear();
            Assert.Equal(bytes, _disk.ReadAll(path, bytes.Length));
        }

        _disk.DeleteInSteps(path, () => isUrgent);
        Assert.Empty(_disk.List(_directory.Path));
    }

    [Fact]
    public void Open_files_can_be_renamed_replaced_and_deleted()
    {
        (string first, string second) = (At("first"), At("second"));
        _disk.Replace(second, "old"u8);
        using IDiskFile file = _disk.Open(first, DiskOpenMode.Create);
        file.Allocate(8192);
        _disk.RenameDurably(first, second);
        file.Write(0, "new"u8);
        Assert.Equal([.. "new"u8, .. new byte[8189]], _disk.ReadAll(second, 8192));
        _disk.Delete(second);
        _disk.Delete(At("missing/file"));
        _disk.DeleteDirectory(At("missing"));
        Assert.Empty(_disk.List(_directory.Path));
        Assert.Throws<FileNotFoundException>(() => _disk.Open(At("missing/file"), DiskOpenMode.ReadWrite));
    }

    [Fact]
    public void A_directory_replaces_only_an_empty_directory()
    {
        _disk.CreateDirectoryWithParents(At("from/inner"));
        _disk.CreateDirectory(At("to"));
        _disk.Rename(At("from"), At("to"));
        Assert.Equal(["inner"], _disk.List(At("to")));
        _disk.CreateDirectory(At("from"));
        Assert.Throws<DiskFailedException>(() => _disk.Rename(At("from"), At("to")));
        Assert.Equal(["inner"], _disk.List(At("to")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_failure_that_disables_the_disk_is_reported_once(bool precedesReceiver)
    {
        var reported = new List<DiskFailedException>();
        if (!precedesReceiver)
            _disk.OnFailure(reported.Add);
        Assert.Throws<FileNotFoundException>(() => _disk.Open(At("missing"), DiskOpenMode.Read));

        var first = Assert.Throws<DiskFailedException>(() => _disk.CreateDirectory(At("unmounted/directory")));
        Assert.Throws<DiskFailedException>(() => _disk.CreateDirectory(At("directory")));
        if (precedesReceiver)
            _disk.OnFailure(reported.Add);

        Assert.Same(first, Assert.Single(reported));
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public void New_entries_are_private_and_need_their_parent()
    {
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        _disk.CreateDirectory(At("directory"));
        _disk.Replace(At("file"), "x"u8);
        Assert.Equal(Private | UnixFileMode.UserExecute, File.GetUnixFileMode(At("directory")));
        Assert.Equal(Private, File.GetUnixFileMode(At("file")));
        Assert.Throws<DiskFailedException>(() => _disk.CreateDirectory(At("unmounted/directory")));
        Assert.False(Directory.Exists(At("unmounted")));
    }

    [Fact]
    public void A_locked_file_excludes_both_implementations_and_can_be_read_and_deleted_by_its_owner()
    {
        string path = At("staging/db");
        _disk.CreateDirectory(At("staging"));
        _disk.Replace(path, "data"u8);
        using IDisposable? held = _disk.TryLock(path);
        Assert.Null(DiskKind.Native.Create().TryLock(path));
        Assert.Null(DiskKind.Portable.Create().TryLock(path));
        Assert.Equal("data"u8.ToArray(), _disk.ReadAll(path, 4));
        Assert.True(DiskKind.Portable.Create().HasRecordLock(path));
        kind.Create().RemoveTree(At("staging"));
        Assert.Empty(_disk.List(_directory.Path));
    }

    [Fact]
    public void Files_that_desktops_create_are_hidden_and_removed_with_their_directory()
    {
        _disk.CreateDirectory(At("wal"));
        foreach (string name in new[] { ".DS_Store", "._synced", "Thumbs.db", "Desktop.ini", "synced" })
            File.WriteAllText(At($"wal/{name}"), "x");
        Assert.Equal(["synced"], _disk.List(At("wal")));
        _disk.RemoveTree(At("wal"));
        Assert.False(Directory.Exists(At("wal")));
    }

    [Fact]
    public void A_lock_outlasts_a_change_that_is_under_way()
    {
        string path = Path.Combine(_directory.Path, "lock");
        IDisposable held = _disk.TryLock(path)!;
        using IDiskFile file = _disk.Open(Path.Combine(_directory.Path, "file"), DiskOpenMode.Create);
        FileDisk.Change change = _disk.BeginChange();
        _disk.Seal();
        held.Dispose();
        held.Dispose();
        var next = kind.Create();
        Assert.Null(next.TryLock(path));
        // Writes that start after the lock was released fail and do not keep it held.
        Assert.Throws<DiskFailedException>(() => file.Write(0, "late"u8));
        Assert.Null(next.TryLock(path));

        change.Dispose();
        using IDisposable? free = next.TryLock(path);
        Assert.NotNull(free);
    }

    [Fact]
    public async Task A_lock_that_was_given_up_is_free_while_programs_are_started()
    {
        string path = Path.Combine(_directory.Path, "lock");
        using var done = new CancellationTokenSource();
        var starter = Task.Factory.StartNew(
            () =>
            {
                for (int i = 0; i < 100; i++)
                {
                    using Process program = Process.Start("true");
                    program.WaitForExit();
                }
                done.Cancel();
            },
            TaskCreationOptions.LongRunning);
        while (!done.IsCancellationRequested)
        {
            IDisposable? held = _disk.TryLock(path);
            Assert.NotNull(held);
            held.Dispose();
        }
        await starter;
    }

    private string At(string name) => Path.Combine(_directory.Path, name);
}

public sealed class NativeFileDiskTests() : FileDiskTests(DiskKind.Native)
{
    [Fact]
    [SupportedOSPlatform("linux")]
    public void A_part_that_is_locked_by_fcntl_is_noticed()
    {
        using var directory = new TempDirectory();
        var disk = FileDisk.Create();
        string path = Path.Combine(directory.Path, "file");
        using FileStream file = File.Create(path);
        Assert.False(disk.HasRecordLock(path));
        file.Lock(3, 4);
        Assert.True(disk.HasRecordLock(path));
        file.Unlock(3, 4);
        Assert.False(disk.HasRecordLock(path));
    }
}

public sealed class PortableFileDiskTests() : FileDiskTests(DiskKind.Portable);
