namespace EtcdNet.Testing.Processes;

/// <summary>A child of this process's memory cgroup, with a limit and without swap. No other cgroup changes.</summary>
public sealed class MemoryCgroup : IDisposable
{
    private readonly string _path;
    private readonly bool _isV1;

    private MemoryCgroup(string path, bool isV1) => (_path, _isV1) = (path, isV1);

    /// <summary>A command prefix that starts a program inside the cgroup.</summary>
    public string[] Launcher => ["sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", At("cgroup.procs")];

    public long OomKills => Read(_isV1 ? "memory.oom_control" : "memory.events", "oom_kill");

    /// <summary>Creates a cgroup, or returns null if this process is not permitted to.</summary>
    public static MemoryCgroup? TryCreate(long bytes)
    {
        if (!File.Exists("/proc/self/cgroup"))
            return null;
        string? v1 = OwnDirectory("cgroup", "memory");
        if ((v1 ?? OwnDirectory("cgroup2", "")) is not { } parent)
            return null;
        var group = new MemoryCgroup(Path.Combine(parent, $"etcdnet-test-{Guid.NewGuid():N}"), v1 is not null);
        try
        {
            Directory.CreateDirectory(group._path);
            File.WriteAllText(group.At(group._isV1 ? "memory.limit_in_bytes" : "memory.max"), $"{bytes}");
            string swap = group.At(group._isV1 ? "memory.swappiness" : "memory.swap.max");
            if (File.Exists(swap))
                File.WriteAllText(swap, "0");
            return group;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            group.Dispose();
            return null;
        }
    }

    /// <summary>Removes the cgroup. Its processes must have exited.</summary>
    public void Dispose()
    {
        if (Directory.Exists(_path))
            Directory.Delete(_path);
    }

    private static string? OwnDirectory(string fileSystem, string controller)
    {
        string? own = File.ReadLines("/proc/self/cgroup").Select(static line => line.Split(':', 3))
            .FirstOrDefault(fields => fields[1].Split(',').Contains(controller))?[2];
        // Fields 3 and 4 are the mounted part of the hierarchy and the mount point.
        return own is null ? null : File.ReadLines("/proc/self/mountinfo").Select(static line => line.Split(' '))
            .Where(mount => mount[^3] == fileSystem && own.StartsWith(mount[3])
                && (controller.Length == 0 || mount[^1].Split(',').Contains(controller)))
            .Select(mount => Path.Join(mount[4], own[mount[3].Length..]))
            .FirstOrDefault(Directory.Exists);
    }

    private string At(string file) => Path.Combine(_path, file);

    private long Read(string file, string name) =>
        long.Parse(File.ReadLines(At(file)).First(line => line.StartsWith(name + " ")).AsSpan(name.Length));
}
