using System.Globalization;

namespace EtcdNet.Platform;

/// <summary>Reads the memory limit of this process from its control group, of version 1 or 2.</summary>
internal sealed class MemoryCgroup
{
    private readonly List<string> _files = [];

    /// <param name="groups">The lines of /proc/self/cgroup.</param>
    /// <param name="mounts">The lines of /proc/self/mountinfo.</param>
    public MemoryCgroup(IEnumerable<string> groups, IReadOnlyList<string> mounts)
    {
        foreach (string line in groups)
        {
            if (line.Split(':', 3) is not [_, var controllers, var group])
                continue;
            foreach (string mount in mounts)
            {
                if (mount.Split(' ') is not [_, _, _, var root, var directory, .., var type, _, var options])
                    continue;
                if (type == "cgroup2" && controllers.Length == 0)
                    AddFiles(group, root, directory, "memory.max", "memory.high");
                else if (type == "cgroup" && HasMemory(controllers) && HasMemory(options))
                    AddFiles(group, root, directory, "memory.limit_in_bytes", "memory.stat");
            }
        }

        static bool HasMemory(string list) => list.Split(',').Contains("memory");
    }

    /// <summary>Finds the group of this process.</summary>
    public static MemoryCgroup OfProcess() =>
        new(ProcFile.Lines("/proc/self/cgroup"), ProcFile.Lines("/proc/self/mountinfo"));

    /// <summary>
    /// Returns the lowest hard limit of the group and its ancestors, which is huge if there is none. Returns null if
    /// it cannot be read.
    /// </summary>
    public long? ReadLimit() => Read(isSoft: false);

    /// <summary>Like <see cref="ReadLimit"/>, for the limit above which the kernel only slows the process.</summary>
    public long? ReadSoftLimit() => Read(isSoft: true);

    private long? Read(bool isSoft)
    {
        // Version 1 reports the limit of ancestors that a container cannot see in this line of memory.stat.
        const string Inherited = "hierarchical_memory_limit ";
        long lowest = long.MaxValue;
        foreach (string file in _files.Where(path => path.EndsWith(".high", StringComparison.Ordinal) == isSoft))
        {
            string[] lines = ProcFile.Lines(file);
            if (lines.Length == 0)
                return null;
            string text = Array.Find(lines, static line => line.StartsWith(Inherited, StringComparison.Ordinal))
                ?[Inherited.Length..] ?? lines[0];
            if (long.TryParse(text, CultureInfo.InvariantCulture, out long bytes))
                lowest = Math.Min(lowest, bytes);
        }
        return _files.Count == 0 ? null : lowest;
    }

    private void AddFiles(string group, string root, string directory, params string[] names)
    {
        root = root.TrimEnd('/');
        if (!$"{group}/".StartsWith($"{root}/", StringComparison.Ordinal))
            return;
        string[] path = group[root.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries);
        // The statistics are costly to compute for an ancestor, and the group's own include all limits.
        int top = names.Contains("memory.stat") ? path.Length : 0;
        for (int depth = path.Length; depth >= top; depth--)
        {
            string folder = Path.Combine([directory, .. path[..depth]]);
            _files.AddRange(names.Select(name => Path.Combine(folder, name)).Where(File.Exists));
        }
    }
}
