using System.Collections.Frozen;
using Prometheus;

namespace EtcdNet.Configuration.Options;

/// <summary>The feature gates of etcd 3.6 and 3.7 and which of them are on.</summary>
public sealed class FeatureGates
{
    private const string AllAlpha = "AllAlpha";
    private const string AllBeta = "AllBeta";

    private FeatureGates(FrozenDictionary<string, bool> enabled) => Enabled = enabled;

    /// <summary>
    /// All gates with their stage (ALPHA or BETA) and default. TxnModeWriteWithSharedBuffer concerns bbolt and has no
    /// effect here.
    /// </summary>
    public static IReadOnlyList<(string Name, string Stage, bool Default)> Known { get; } =
    [
        (AllAlpha, "ALPHA", false),
        (AllBeta, "BETA", false),
        ("CompactHashCheck", "ALPHA", false),
        ("FastLeaseKeepAlive", "BETA", true),
        ("InitialCorruptCheck", "ALPHA", false),
        ("LeaseCheckpoint", "ALPHA", true),
        ("LeaseCheckpointPersist", "ALPHA", false),
        ("PriorityRequest", "ALPHA", false),
        ("SetMemberLocalAddr", "ALPHA", false),
        ("StopGRPCServiceOnDefrag", "ALPHA", false),
        ("TxnModeWriteWithSharedBuffer", "BETA", true),
    ];

    /// <summary>Whether each feature gate is enabled, by name.</summary>
    public FrozenDictionary<string, bool> Enabled { get; }

    /// <summary>The gate LeaseCheckpoint; null if no setting has chosen a value.</summary>
    public bool? LeaseCheckpoints { get; private init; }

    /// <summary>Flags of etcd 3.4 and 3.5 that became gates, with their gate.</summary>
    public static IReadOnlyList<(string Flag, string Gate)> OldFlags { get; } =
    [
        ("experimental-compact-hash-check-enabled", "CompactHashCheck"),
        ("experimental-initial-corrupt-check", "InitialCorruptCheck"),
        ("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
        ("experimental-enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
        ("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
        ("experimental-txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),
    ];

    /// <summary>Parses <c>Name=bool,…</c>. A gate that is named explicitly overrides AllAlpha and AllBeta.</summary>
    /// <param name="text">The value of <c>--feature-gates</c>.</param>
    /// <param name="oldFlags">The values of the <see cref="OldFlags"/> that were set.</param>
    /// <exception cref="ConfigurationException">A gate, value or combination is invalid.</exception>
    public static FeatureGates Parse(string text, IReadOnlyDictionary<string, bool>? oldFlags = null)
    {
        var given = new Dictionary<string, bool>(StringComparer.Ordinal);
        foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var pair = part.Split('=', 2, StringSplitOptions.TrimEntries);
            if (pair.Length != 2) throw new ConfigurationException($"missing bool value for {pair[0]}");
            if (!GoValue.TryParseBool(pair[1], out var on)) throw new ConfigurationException($"invalid value of {pair[0]}: {pair[1]}, it must be true or false");
            if (Known.All(gate => gate.Name != pair[0])) throw new ConfigurationException($"unrecognized feature gate: {pair[0]}");
            given[pair[0]] = on;
        }
        foreach (var (flag, gate) in OldFlags)
        {
            if (oldFlags is null || !oldFlags.TryGetValue(flag, out var on)) continue;
            if (!given.TryAdd(gate, on))
                throw new ConfigurationException($"cannot specify both flags: --{flag}=(true|false) and --feature-gates={gate}=(true|false) at the same time, please just use --feature-gates={gate}=(true|false)");
        }
        var enabled = Known.ToFrozenDictionary(gate => gate.Name, gate => Effective(gate, given));
        if (enabled["LeaseCheckpointPersist"] && !enabled["LeaseCheckpoint"])
            throw new ConfigurationException("enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint");
        bool isChosen = given.ContainsKey("LeaseCheckpoint") || given.ContainsKey(AllAlpha);
        return new FeatureGates(enabled) { LeaseCheckpoints = isChosen ? enabled["LeaseCheckpoint"] : null };
    }

    /// <summary>Publishes the state of every gate in the metric etcd_server_feature_enabled.</summary>
    public void PublishTo(Gauge family)
    {
        foreach (var (name, stage, _) in Known) family.WithLabels(name, stage).Set(Enabled[name] ? 1 : 0);
    }

    private static bool Effective((string Name, string Stage, bool Default) gate, Dictionary<string, bool> given)
    {
        if (given.TryGetValue(gate.Name, out var on)) return on;
        if (gate.Name is AllAlpha or AllBeta) return gate.Default;
        return given.TryGetValue(gate.Stage == "ALPHA" ? AllAlpha : AllBeta, out var all) ? all : gate.Default;
    }
}
