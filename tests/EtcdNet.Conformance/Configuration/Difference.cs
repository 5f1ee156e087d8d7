namespace EtcdNet.Conformance.Configuration;

/// <summary>A setting that the two servers interpret differently.</summary>
/// <param name="Case">The configuration.</param>
/// <param name="Setting">The setting's name, or <see cref="Start"/> if only one server starts.</param>
/// <param name="Etcd">The value in etcd.</param>
/// <param name="EtcdNet">The value in EtcdNet.</param>
internal sealed record Difference(ConfigurationCase Case, string Setting, string Etcd, string EtcdNet)
{
    /// <summary>The pseudo-setting for whether the server starts.</summary>
    public const string Start = "start";

    /// <summary>The value of <see cref="Start"/> for a server that starts.</summary>
    public const string Starts = "starts";

    /// <summary>
    /// Fields that are ignored because they describe the machine, etcd's release or its files, or repeat another field.
    /// </summary>
    private static readonly string[] s_ofEtcdAlone =
    [
        "level", "ts", "caller", "msg", "etcd-version", "git-sha", "go-version", "go-os", "go-arch", "max-cpu-set", "max-cpu-available", "member-initialized",
        "wal-dir-dedicated", "member-dir", "max-wals", "max-snapshots", "auto-compaction-interval", "discovery-url", "discovery-proxy",
    ];

    /// <summary>Returns all differences between the results of the two servers.</summary>
    public static IEnumerable<Difference> Between(ConfigurationCase configuration, ServerAnswer etcd, ServerAnswer etcdNet)
    {
        if (etcd.Starts != etcdNet.Starts)
            return [new Difference(configuration, Start, Outcome(etcd), Outcome(etcdNet))];
        return etcd.Settings.Where(setting => !s_ofEtcdAlone.Contains(setting.Key))
            .Select(setting => new Difference(configuration, setting.Key, setting.Value, etcdNet.Settings.GetValueOrDefault(setting.Key, "(not told)")))
            .Where(static difference => difference.Etcd != difference.EtcdNet);
    }

    private static string Outcome(ServerAnswer answer) => answer.Starts ? Starts : answer.Reason;
}
