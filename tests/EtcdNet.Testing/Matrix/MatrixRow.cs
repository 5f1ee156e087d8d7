namespace EtcdNet.Testing.Matrix;

/// <summary>What a client that uses only one member experiences once a fault has settled.</summary>
public enum Verdict
{
    /// <summary>Its calls succeed.</summary>
    Works,

    /// <summary>Its calls fail.</summary>
    Fails,

    /// <summary>The member does not answer at all. Only the client can notice that.</summary>
    Silent,

    /// <summary>Its calls either succeed or fail, depending on how the cluster reacts.</summary>
    Either,

    /// <summary>The outcome can change from call to call.</summary>
    Unstable,
}

/// <summary>The members that a fault affects.</summary>
public enum FaultScope
{
    /// <summary>The leader.</summary>
    Leader,

    /// <summary>One follower.</summary>
    Follower,

    /// <summary>All members alike, so that moving the leader or the clients cannot help.</summary>
    All,
}

/// <summary>One fault of the matrix, on the leader, on a follower or on all members.</summary>
/// <param name="Name">The name that filters match.</param>
/// <param name="Title">The description in the benchmark's table.</param>
/// <param name="Scope">The affected members.</param>
/// <param name="Verdict">The expectation for the affected members. The others must work.</param>
/// <param name="InjectAsync">Starts the fault.</param>
public sealed record MatrixRow(
    string Name, string Title, FaultScope Scope, Verdict Verdict, Func<MatrixRun, Task> InjectAsync)
{
    /// <summary>All rows, in the order in which they run.</summary>
    public static IReadOnlyList<MatrixRow> All { get; } =
    [
        .. Both("frozen-wal", "Frozen WAL disk", Verdict.Fails, static run => run.WalDisk.FreezeAsync()),
        .. Both("slow-wal", "WAL syncs take 200 ms", Verdict.Unstable,
            static run => run.SlowWalAsync(200)),
        .. Both("crawling-wal", "WAL syncs take 2 s", Verdict.Unstable,
            static run => run.SlowWalAsync(2000)),
        .. Both("frozen-data", "Frozen data disk", Verdict.Either,
            static run => run.Cluster.Members[run.Victim].Disk!.FreezeAsync()),
        .. Both("frozen-process", "Frozen process", Verdict.Silent,
            static run => run.Cluster[run.Victim].FreezeAsync()),
        .. Both("vanished-host", "Vanished host", Verdict.Silent,
            static run => run.Cluster.Network.PlugAsync(run.Victim, isIn: false)),
        .. Both("one-way", "No packets from its peers", Verdict.Fails,
            static run => run.Cluster.Network.CutAsync([.. run.Links.Where(way => way.To == run.Victim)]))
            .Select(Isolating),
        .. Both("one-link", "No link to one follower", Verdict.Either,
            static run => run.Cluster.Network.CutAsync((run.Victim, run.Neighbor), (run.Neighbor, run.Victim)))
            .Select(static row => Isolating(row) with { AffectsNeighbor = true }),
        .. Both("partition", "No link to any peer", Verdict.Fails,
            static run => run.Cluster.Network.CutAsync(run.Links)).Select(Isolating),
        .. Both("packet-loss", "20% packet loss", Verdict.Unstable,
            static run => run.Cluster.Network.LoseAsync(20, run.Links)).Select(Isolating),
        .. Both("wrong-mtu", "Wrong MTU", Verdict.Fails,
            static run => run.Cluster.Network.DropLargeAsync(1400, run.Links)).Select(Isolating),
        new("all-paused", "All members are paused", FaultScope.All, Verdict.Silent,
            static run => Task.WhenAll(run.Cluster.Select(static member => member.FreezeAsync()))),
        new("all-slow", "All syncs take 1.5 s", FaultScope.All, Verdict.Works,
            static run => Task.WhenAll(run.Cluster.Select((_, i) => run.Cluster.Syncs.SetAsync(i, 1500, "/")))),
        new("all-busy", "200 clients write without a pause", FaultScope.All, Verdict.Works,
            static run => run.Load.FloodAsync(200)),
    ];

    /// <summary>Whether the fault also affects the follower at the other end of a link.</summary>
    public bool AffectsNeighbor { get; init; }

    /// <summary>Whether the fault can cut a running member off from the leader.</summary>
    public bool CanIsolate { get; init; }

    /// <summary>Whether no member runs during the fault.</summary>
    public bool IsPause => this is { Scope: FaultScope.All, Verdict: Verdict.Silent };

    /// <summary>Returns the rows whose names contain one of the words, or all rows if there are no words.</summary>
    /// <exception cref="ArgumentException">A word matches no row. The message lists the rows.</exception>
    public static MatrixRow[] Matching(IReadOnlyList<string> words)
    {
        if (words.FirstOrDefault(static word => !All.Any(row => row.Name.Contains(word))) is { } unknown)
            throw new ArgumentException($"{unknown} matches none of: {string.Join(' ', All.Select(row => row.Name))}");
        return [.. All.Where(row => words.Count == 0 || words.Any(row.Name.Contains))];
    }

    private static MatrixRow Isolating(MatrixRow row) => row with { CanIsolate = true };

    private static MatrixRow[] Both(string name, string title, Verdict verdict, Func<MatrixRun, Task> inject) =>
    [
        new($"{name}-leader", title, FaultScope.Leader, verdict, inject),
        new($"{name}-follower", title, FaultScope.Follower, verdict, inject),
    ];
}
