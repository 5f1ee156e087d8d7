using System.Text.Json;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Finds the longest GC pause from the total pause time in <c>/debug/vars</c>, which every release has. The result is
/// an upper bound, because the pauses between two samples add up. Sampling costs the server some CPU time.
/// </summary>
internal static class GcPauseMeter
{
    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(5);

    /// <summary>Samples until the work ends, and describes the pauses. The caller must still await the work.</summary>
    public static Task<string> DescribeAsync(ServerProcess server, Task work) => server.Target.IsEtcdNet
        ? Task.Factory.StartNew(
            () => Describe(server, work), default, TaskCreationOptions.LongRunning, TaskScheduler.Default)
        : Task.FromResult("not measured, because sampling would pause etcd");

    private static string Describe(ServerProcess server, Task work)
    {
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        Pauses first = Sample(http), last = first, longest = default;
        for (bool isDone = false; !isDone;)
        {
            SimulatedDelay.Pass(s_period);
            isDone = work.IsCompleted;
            (Pauses before, last) = (last, Sample(http));
            if (last.Since(before).Milliseconds > longest.Milliseconds)
                longest = last.Since(before);
        }
        return $"at most {longest}; in total {last.Since(first)}";
    }

    private static Pauses Sample(HttpClient http)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, "debug/vars");
        using HttpResponseMessage response = http.Send(request);
        using var json = JsonDocument.Parse(response.EnsureSuccessStatusCode().Content.ReadAsStream());
        JsonElement memory = json.RootElement.GetProperty("memstats");
        return new(memory.GetProperty("PauseTotalNs").GetInt64() / 1e6, memory.GetProperty("NumGC").GetInt64());
    }

    private readonly record struct Pauses(double Milliseconds, long Collections)
    {
        public Pauses Since(Pauses earlier) =>
            new(Milliseconds - earlier.Milliseconds, Collections - earlier.Collections);

        public override string ToString() => $"{Milliseconds:N1} ms (collections: {Collections:N0})";
    }
}
