using System.Net.Security;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>Monitors a member that has a memory limit.</summary>
internal sealed partial class LimitedMember
{
    private readonly MemoryCgroup? _cgroup;
    private readonly long _limitBytes;
    private volatile string? _outOfMemory;

    public LimitedMember(ClusterMember member, long limitBytes)
    {
        (Server, _cgroup, _limitBytes) = (member.Server, member.Cgroup, limitBytes);
        Server.LineWritten = line => _outOfMemory ??= OutOfMemory().IsMatch(line) ? line : null;
    }

    /// <summary>How long anything that has to succeed on an overloaded member may take.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(120);

    public ServerProcess Server { get; }

    /// <summary>The most anonymous memory that <see cref="CheckAsync"/> has seen.</summary>
    public long PeakBytes { get; private set; }

    /// <summary>Samples the memory usage, and fails if the member has exited or run out of memory.</summary>
    public async Task CheckAsync()
    {
        PeakBytes = Math.Max(PeakBytes, ReadAnonymousBytes());
        if (!Server.IsRunning)
        {
            Fail($"exited with code {await Server.WaitForExitAsync()}, OOM kills: {_cgroup?.OomKills}\n"
                + Shorten(_outOfMemory ?? "", 1500));
        }
        if (_outOfMemory is { } line)
            Fail($"logged {Shorten(line, 1500)}");
        // Without a cgroup, no kernel ends a member that exceeds its container.
        if (PeakBytes > _limitBytes)
            Fail($"uses {PeakBytes >> 20} MiB of anonymous memory, which is above its limit");
    }

    /// <summary>Returns the metrics of the memory budget, without their common prefix.</summary>
    public async Task<Dictionary<string, double>> BudgetAsync(SslClientAuthenticationOptions tls)
    {
        const string Prefix = "etcdnet_memory_budget_";
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = tls, UseProxy = false });
        string metrics = await http.GetStringAsync(new Uri(Server.ClientUrl, "/metrics"));
        return metrics.Split('\n').Where(static line => line.StartsWith(Prefix)).Select(static line => line.Split(' '))
            .ToDictionary(static fields => fields[0][Prefix.Length..], static fields => double.Parse(fields[1]));
    }

    [GeneratedRegex("out ?of ?memory|insufficient ?memory", RegexOptions.IgnoreCase)]
    public static partial Regex OutOfMemory();

    private static string Shorten(string line, int length) => line[..Math.Min(line.Length, length)];

    /// <summary>Returns 0 for a process that has exited.</summary>
    private long ReadAnonymousBytes()
    {
        try
        {
            return File.ReadLines($"/proc/{Server.Id}/status").Where(static line => line.StartsWith("RssAnon:"))
                .Sum(static line => long.Parse(line.AsSpan()["RssAnon:".Length..^"kB".Length]) << 10);
        }
        catch (IOException)
        {
            return 0;
        }
    }

    private void Fail(string problem) => Assert.Fail($"{Server.Name} {problem}\nits log ends with:\n"
        + string.Join('\n', Server.Log.Split('\n').TakeLast(12).Select(static line => Shorten(line, 250))));
}
