namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Delays, loss, partitions and DNS. Every process has a new address, and every pod its own cache.</summary>
internal sealed class Network(Cluster cluster)
{
    public const int Timeout = 7000;
    private const int Size = Cluster.PodsMax + Cluster.ReplicasMax;

    private readonly Process?[,] _names = new Process?[Size, Size];
    private readonly bool[,] _cuts = new bool[Size, Size];

    public int LossPercent { get; set; }

    /// <summary>The share of messages that take up to three seconds.</summary>
    public int SlowPercent { get; set; }

    public int DnsLagMax { get; set; }

    /// <summary>Replaces the partition. The function says whether packets from one pod to another are lost.</summary>
    public void Cut(Func<int, int, bool> isCut)
    {
        for (int from = 0; from < cluster.AllPods.Length; from++)
        {
            for (int to = 0; to < cluster.AllPods.Length; to++)
                _cuts[from, to] = isCut(from, to);
        }
    }

    public bool Connects(Process from, Process to) =>
        to.IsAlive && !_cuts[from.Pod.Index, to.Pod.Index] && !from.IsIsolatedFrom(to);

    /// <summary>Until a cache is updated, the name is unknown, or leads to an older process or another pod.</summary>
    public void Register(Process process)
    {
        int name = process.Pod.Index;
        foreach (int cache in Enumerable.Range(0, cluster.AllPods.Length))
        {
            if (DnsLagMax > 0 && cluster.Chance(20))
                _names[cache, name] = cluster.Pick(cluster.AllPods).Process;
            cluster.Clock.After(cluster.Random.Next(DnsLagMax), () =>
            {
                if (process.IsNewest)
                    _names[cache, name] = process;
            });
        }
    }

    public Process? Resolve(Process from, string url)
    {
        Process? found = _names[from.Pod.Index, url[1] - '0'];
        if (found is { IsAlive: true } && (!found.IsNewest || found.Pod.Url != url))
            cluster.Note(Event.StaleName);
        return found;
    }

    public void Send(Process from, Process to, Action deliver)
    {
        if (from.IsAlive && Connects(from, to) && !cluster.Chance(LossPercent))
            to.After(1 + cluster.Random.Next(cluster.Chance(SlowPercent) ? 3000 : 20), deliver);
    }

    /// <summary>Returns the response or null. It never completes for a caller that has crashed.</summary>
    public Task<T?> CallAsync<T>(Process from, string url, Func<Process, Task<T?>> handle) where T : class
    {
        var outcome = new TaskCompletionSource<T?>();
        Process? to = Resolve(from, url);
        bool connects = to is not null && Connects(from, to);
        from.After(connects ? Timeout : cluster.Pick(5, 5, 2000), () => outcome.TrySetResult(null));
        if (connects)
            Send(from, to!, () => Clock.Detach(RespondAsync(to!)));
        return outcome.Task;

        async Task RespondAsync(Process server)
        {
            T? response = await handle(server);
            Send(server, from, () => outcome.TrySetResult(response));
        }
    }
}
