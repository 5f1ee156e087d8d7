using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Runs the Go program in the folder <c>generator</c>, and collects its reports.</summary>
internal sealed class Generator(KubernetesOptions options, IEnumerable<Uri> urls, ClusterSecurity? security)
    : IAsyncDisposable
{
    // The program limits its own calls. The fill of a large cluster takes minutes.
    private static readonly TimeSpan s_silenceLimit = TimeSpan.FromHours(1);

    private readonly Command _process = Command.Start(
        Program.Binary,
        [
            "--endpoints", string.Join(',', urls.Select(static url => url.GetLeftPart(UriPartial.Authority))),
            $"--nodes={options.Nodes}", $"--duration={options.Seconds}s", $"--report-every={options.Period}s",
            $"--compact-every={options.CompactionInterval}s", .. security?.RootFlags ?? [],
        ]);

    private readonly Dictionary<string, Latencies> _series = ((string[])["writes", "reads", "pages", "events"])
        .ToDictionary(static name => name, _ => new Latencies(options.Seconds));

    public static GoProgram Program { get; } = GoProgram.In("Kubernetes/generator", "ETCDNET_KUBERNETES_GENERATOR");

    public Latencies Writes => _series["writes"];

    public Latencies Reads => _series["reads"];

    public Latencies Pages => _series["pages"];

    /// <summary>The time from when an update was due until its watch event arrived.</summary>
    public Latencies Events => _series["events"];

    /// <summary>The number of acknowledged updates of nodes and pods.</summary>
    public long Updates { get; private set; }

    /// <summary>The number of writes that were rejected as too many, or were still unsent at the end.</summary>
    public long Dropped { get; private set; }

    /// <summary>The size of the keys and values that were written after the fill.</summary>
    public long Bytes { get; private set; }

    public double CpuSeconds => ProcessMeter.CpuSeconds(_process.Id);

    /// <summary>Waits until the nodes and pods exist.</summary>
    public Task FillAsync() => _process.ReadLineAsync(s_silenceLimit);

    /// <summary>Runs the load, and calls a function with the second at which each period ends.</summary>
    /// <exception cref="InvalidOperationException">A call failed, or an event was wrong or missing.</exception>
    public async Task RunAsync(Func<int, Task> onPeriod)
    {
        await _process.Input.WriteLineAsync();
        for (int end = options.Period; ;)
        {
            string[] fields = (await _process.ReadLineAsync(s_silenceLimit)).Split(' ');
            if (_series.TryGetValue(fields[0], out Latencies? latencies))
            {
                latencies.Add(int.Parse(fields[1]), double.Parse(fields[2]), long.Parse(fields[3]));
                continue;
            }
            (Updates, Dropped, Bytes) = (long.Parse(fields[1]), long.Parse(fields[2]), long.Parse(fields[3]));
            if (end <= options.Seconds)
                await onPeriod(end);
            end += options.Period;
            if (fields[0] == "end")
                return;
        }
    }

    public ValueTask DisposeAsync() => _process.DisposeAsync();
}
