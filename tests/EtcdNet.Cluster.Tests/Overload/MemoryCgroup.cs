namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>A child of this process's memory cgroup, with a limit and without swap. No other cgroup changes.</summary>
internal sealed class MemoryCgroup : IDisposable
{
    private const string Requirement = "needs permission to create a memory cgroup";
    private readonly string _path;
    private readonly bool _isV1;

    /// <summary>Creates the cgroup, or skips the test.</summary>
    public MemoryCgroup(long bytes)
    {
        Skip.IfNot(File.Exists("/proc/self/cgroup"), Requirement);
        string? v1 = OwnDirectory("cgroup", "memory");
        string parent = v1 ?? OwnDirectory("cgroup2", "") ?? throw new SkipException(Requirement);
        (_path, _isV1) = (Path.Combine(parent, $"etcdnet-test-{Guid.NewGuid():N}"), v1 is not null);
        try
        {
            Directory.CreateDirectory(_path);
            File.WriteAllText(At(_isV1 ? "memory.limit_in_bytes" : "memory.max"), $"{bytes}");
            string swap = At(_isV1 ? "memory.swappiness" : "memory.swap.max");
            if (File.Exists(swap))
                File.WriteAllText(swap, "0");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Dispose();
            throw new SkipException(Requirement);
        }
    }

    /// <summary>A command prefix that starts a program inside the cgroup.</summary>
    public string[] Launcher => ["sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", At("cgroup.procs")];

    public long AnonymousBytes => Read("memory.stat", _isV1 ? "rss" : "anon");

    public long OomKills => Read(_isV1 ? "memory.oom_control" : "memory.events", "oom_kill");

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
