namespace EtcdNet.Testing.Processes;

/// <summary>
/// A dedicated disk for one member: an in-memory ext4 image on a loop device. Tests can fill it, or freeze it so that
/// writes and fsyncs block, without affecting other disks. Skips the test without root. Not thread-safe.
/// </summary>
public sealed class LoopDisk : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly int _memoryMebibytes;
    private bool _frozen;
    private (string Path, string Value)? _requestLimit;

    private LoopDisk(int memoryMebibytes) => _memoryMebibytes = memoryMebibytes;

    /// <summary>The member's data directory on this disk.</summary>
    public string DataDirectory => Path.Combine(Root, "data");

    private string Root => _directory.At("disk");

    private string Memory => _directory.At("memory");

    private string Image => _directory.At("memory/image");

    private string Ballast => Path.Combine(Root, "ballast");

    /// <summary>Creates a sparse disk of the given size in MiB.</summary>
    public static async Task<LoopDisk> CreateAsync(int mebibytes)
    {
        Require.Mounts();
        Require.Probe("needs loop devices", "test -w \"$(losetup --find)\"");
        Require.Program("mkfs.ext4");
        var disk = new LoopDisk(mebibytes + 64);
        Directory.CreateDirectory(disk.Root);
        Directory.CreateDirectory(disk.Memory);
        try
        {
            await RunAsync("mount", "-t", "tmpfs", "-o", $"size={disk._memoryMebibytes}m", "etcdnet-test", disk.Memory);
            using (var file = File.Create(disk.Image))
                file.SetLength((long)mebibytes << 20);
            // The host never loses power in a test, so a journal would only cost time. The block size matches the tmpfs
            // page size.
            await RunAsync("mkfs.ext4", "-q", "-F", "-m", "0", "-b", "4096", "-O", "^has_journal", disk.Image);
            await disk.MountAsync();
            return disk;
        }
        catch
        {
            await Command.RunAsync("umount", [disk.Memory]);
            disk._directory.Dispose();
            throw;
        }
    }

    /// <summary>Blocks all writes and syncs until <see cref="ThawAsync"/> is called.</summary>
    public async Task FreezeAsync()
    {
        await RunAsync("fsfreeze", "--freeze", Root);
        _frozen = true;
    }

    /// <summary>Unblocks writes and syncs.</summary>
    public async Task ThawAsync()
    {
        if (!_frozen)
            return;
        await RunAsync("fsfreeze", "--unfreeze", Root);
        _frozen = false;
    }

    /// <summary>
    /// Makes the device fail on blocks that were never written. File writes still succeed in the page cache, but their
    /// sync fails.
    /// </summary>
    public async Task WearOutAsync()
    {
        // Linux 6.18 reports success for a request to a loop device of which only the first blocks were written, so
        // allow only one block per request.
        string source = (await Command.RunAsync("findmnt", ["-n", "-o", "SOURCE", Root])).Output.Trim();
        string limit = $"/sys/block/{Path.GetFileName(source)}/queue/max_sectors_kb";
        _requestLimit = (limit, await File.ReadAllTextAsync(limit));
        await File.WriteAllTextAsync(limit, $"{Environment.SystemPageSize / 1024}");
        var memory = new DriveInfo(Memory);
        await RunAsync("mount", "-o", $"remount,size={memory.TotalSize - memory.TotalFreeSpace}", Memory);
    }

    /// <summary>Makes all blocks writable again.</summary>
    public Task RepairAsync() => RunAsync("mount", "-o", $"remount,size={_memoryMebibytes}m", Memory);

    /// <summary>
    /// Remounts the disk to drop its page cache, as a reboot would. Readers then see what the device contains.
    /// </summary>
    public async Task RemountAsync()
    {
        RestoreRequestLimit();
        await RunAsync("umount", Root);
        await MountAsync();
    }

    /// <summary>Fills all remaining space with a ballast file.</summary>
    public void Fill()
    {
        using var file = Preallocate();
        var block = new byte[1 << 16];
        for (var size = block.Length; size >= 4096; size /= 16)
        {
            try
            {
                while (true)
                    file.Write(block.AsSpan(0, size));
            }
            catch (IOException)
            {
                // Expected. Smaller writes may still fit.
            }
        }
    }

    /// <summary>Deletes the ballast file.</summary>
    public void Free() => File.Delete(Ballast);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await ThawAsync();
        RestoreRequestLimit();
        // The kernel may hold the last file of a killed process for a moment.
        await Deadline.UntilAsync(
            async () => (await Command.RunAsync("umount", [Root])).ExitCode == 0, TimeSpan.FromSeconds(30));
        // The image stays in use while a mount namespace that another test has created holds a copy of the mount.
        await RunAsync("umount", "--lazy", Memory);
        _directory.Dispose();
    }

    // The limit would outlast the mount, and slow down the next user of the device.
    private void RestoreRequestLimit()
    {
        if (_requestLimit is { } limit)
            File.WriteAllText(limit.Path, limit.Value);
        _requestLimit = null;
    }

    private Task MountAsync() => RunAsync("mount", "-o", "loop,noatime", Image, Root);

    /// <summary>Creates the ballast file and preallocates most of the free space.</summary>
    private FileStream Preallocate()
    {
        for (long left = 8 << 20; ; left *= 2)
        {
            long most = Math.Max(0, new DriveInfo(Root).AvailableFreeSpace - left);
            try
            {
                var file = new FileStream(Ballast, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, PreallocationSize = most, BufferSize = 0 });
                file.Position = most;
                return file;
            }
            catch (IOException) when (most > 0)
            {
                // The member used some of the space first, so retry with less.
            }
        }
    }

    private static async Task RunAsync(string program, params string[] arguments)
    {
        var result = await Command.RunAsync(program, arguments);
        if (result.ExitCode != 0)
            throw new InvalidOperationException($"{program} {string.Join(' ', arguments)}: {result.Error}");
    }
}
