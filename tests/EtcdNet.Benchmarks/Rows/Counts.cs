using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Costs of EtcdNet members that, unlike CPU time, barely depend on the machine's speed.</summary>
/// <param name="Allocated">The bytes allocated on the managed heap.</param>
/// <param name="WalBytes">The bytes written to the WAL.</param>
/// <param name="WakeUps">How often a thread went to sleep.</param>
/// <param name="Switches">The wake-ups and the preemptions.</param>
internal sealed record Counts(double Allocated, double WalBytes, double WakeUps, double Switches)
{
    /// <summary>Starts counting. The result returns the members' counts since then, per request.</summary>
    public static async Task<Func<int, Task<Counts>>> StartAsync(IReadOnlyList<ServerProcess> members)
    {
        (double allocated, double walBytes) = await ReadBytesAsync(members);
        Dictionary<string, ThreadSwitches> before = ReadThreads(members);
        return async requests =>
        {
            ThreadSwitches[] threads = [.. ReadThreads(members)
                .Select(thread => thread.Value.Since(before.GetValueOrDefault(thread.Key)))];
            (double Allocated, double WalBytes) after = await ReadBytesAsync(members);
            double waits = threads.Sum(static thread => thread.Waits);
            return new Counts(
                (after.Allocated - allocated) / requests, (after.WalBytes - walBytes) / requests, waits / requests,
                (waits + threads.Sum(static thread => thread.Preemptions)) / requests);
        };
    }

    private static Dictionary<string, ThreadSwitches> ReadThreads(IReadOnlyList<ServerProcess> members) =>
        members.SelectMany(static member => ThreadSwitches.Of(member.Id)).ToDictionary();

    private static async Task<(double Allocated, double WalBytes)> ReadBytesAsync(IReadOnlyList<ServerProcess> members)
    {
        string[] pages = await Task.WhenAll(members.Select(Fleet.MetricsAsync));
        return (Sum("etcdnet_gc_allocated_bytes_total "), Sum("etcd_disk_wal_write_bytes_total "));

        double Sum(string start) => pages.Sum(page => double.Parse(
            page.Split('\n').First(line => line.StartsWith(start, StringComparison.Ordinal))[start.Length..],
            CultureInfo.InvariantCulture));
    }
}
