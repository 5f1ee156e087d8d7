using System.Diagnostics;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Limits;

/// <summary>One run of a scenario on a fresh server, with the cost of each step.</summary>
internal sealed class LimitsRun(ServerProcess server) : IDisposable
{
    public ServerProcess Server { get; } = server;

    /// <summary>The server's client URL.</summary>
    public Uri Url => Server.ClientUrl;

    /// <summary>A client for unmeasured work and for requests that are too large for the load generator.</summary>
    public EtcdClient Client { get; } = new(server.ClientUrl);

    /// <summary>The completed steps, in order.</summary>
    public List<Step> Steps { get; } = [];

    /// <summary>Additional results, such as latencies in milliseconds.</summary>
    public List<(string Name, double Figure)> Figures { get; } = [];

    /// <summary>Runs a step and records its cost.</summary>
    public async Task StepAsync(string name, Func<Task> work)
    {
        ProcessMeter.ResetPeak(Server.Id);
        double cpu = ProcessMeter.CpuSeconds(Server.Id);
        long started = Stopwatch.GetTimestamp();
        await work();
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        Steps.Add(new Step(
            name, seconds, ProcessMeter.CpuSeconds(Server.Id) - cpu, ProcessMeter.ResidentMebibytes(Server.Id),
            ProcessMeter.PrivateMebibytes(Server.Id), ProcessMeter.PeakMebibytes(Server.Id)));
        Console.Error.WriteLine($"{Server.Target.Name,-14} {Steps[^1]}");
    }

    /// <summary>Records the p50 and p99 of latencies, which must be in milliseconds and in ascending order.</summary>
    public void Latencies(string name, double[] ascending)
    {
        Figures.Add(($"{name}, p50 ms", ascending[ascending.Length / 2]));
        Figures.Add(($"{name}, p99 ms", ascending[(int)(ascending.Length * 0.99)]));
    }

    /// <inheritdoc/>
    public void Dispose() => Client.Dispose();
}
