namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>The command-line options of the <c>kubernetes</c> command.</summary>
internal sealed record KubernetesOptions(int Nodes)
{
    public const string Usage =
        "kubernetes NODES [--members 1|3] [--tls] [--seconds N] [--compact-every SECONDS] [--compare] [--svg FILE]"
        + " [--gc-pauses] [--restart]";

    public int Members { get; private init; } = 1;

    /// <summary>Whether clients and peers use mutual TLS.</summary>
    public bool UsesTls { get; private init; }

    public int Seconds { get; private init; } = 90;

    /// <summary>The seconds between the lines that show the course of a run.</summary>
    public int Period => Seconds > 300 ? 60 : 10;

    /// <summary>The seconds between compactions. Kubernetes uses 300.</summary>
    public int CompactionInterval { get; private init; } = 20;

    /// <summary>Whether etcd, or the build in ETCDNET_BASELINE, runs first.</summary>
    public bool Compares { get; private init; }

    /// <summary>Whether <see cref="GcPauseMeter"/> runs, which adds to the members' CPU time.</summary>
    public bool SamplesPauses { get; private init; }

    /// <summary>Whether the run ends with the <see cref="RestartCheck"/>.</summary>
    public bool Restarts { get; private init; }

    public string? Svg { get; private init; }

    /// <summary>Returns null if the arguments are invalid. The workload needs at least 200 nodes.</summary>
    public static KubernetesOptions? Parse(string[] args) =>
        args is [var first, .. var rest] && Number(first) is >= 200 and var nodes
            ? new KubernetesOptions(nodes).With(rest)
            : null;

    private KubernetesOptions? With(string[] args) => args switch
    {
        [] => this,
        ["--tls", ..] => (this with { UsesTls = true }).With(args[1..]),
        ["--compare", ..] => (this with { Compares = true }).With(args[1..]),
        ["--gc-pauses", ..] => (this with { SamplesPauses = true }).With(args[1..]),
        ["--restart", ..] => (this with { Restarts = true }).With(args[1..]),
        ["--svg", var file, ..] => (this with { Svg = file }).With(args[2..]),
        ["--members", "1" or "3", ..] => (this with { Members = Number(args[1]) }).With(args[2..]),
        ["--seconds", var text, ..] when Number(text) > 0 => (this with { Seconds = Number(text) }).With(args[2..]),
        ["--compact-every", var text, ..] when Number(text) > 0 =>
            (this with { CompactionInterval = Number(text) }).With(args[2..]),
        _ => null,
    };

    private static int Number(string text) => int.TryParse(text, out int number) ? number : 0;
}
