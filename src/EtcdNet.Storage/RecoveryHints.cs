namespace EtcdNet.Storage;

/// <summary>
/// The recovery advice in error messages. Each text covers both a cluster and a single member: damaged files cannot be
/// trusted to say which one applies, and following the single-member advice in a cluster can lose acknowledged writes.
/// </summary>
public static class RecoveryHints
{
    /// <summary>Follows any advice that adds a member by hand.</summary>
    public const string WithJoin = "With --etcdnet-join, skip the member commands: an empty member adds itself";

    /// <summary>The flags of a member that has been added again.</summary>
    public const string JoinFlags =
        "the --initial-cluster that 'member add' prints and --initial-cluster-state=existing";

    /// <summary>What to do before the member commands, which need a quorum.</summary>
    public const string WithoutQuorum = "If the cluster has no quorum, start its other members first. If their data "
        + "is lost, keep all empty members stopped, or they can form a new cluster; then stop a member that has the "
        + "data and run 'etcdnet recover' there";

    /// <summary>How to replace a member of a cluster.</summary>
    public const string ReplaceMember =
        "run 'etcdnet member remove' and 'etcdnet member add' for this member, then start it with "
        + JoinFlags + ", on an empty data directory (and --wal-dir, if any). " + WithJoin;

    /// <summary>The advice for a member that cannot start because its data is damaged.</summary>
    public const string Text =
        "No data was removed. Check the disk and keep the damaged files until the cluster is healthy. "
        + $"If the cluster has other members: {ReplaceMember}. This needs a quorum of the other members; if that is "
        + "permanently lost, first run 'etcdnet recover' on an intact member. Never start a member of a cluster on an "
        + "older copy of its data directory or on a restored snapshot: acknowledged writes can be lost. "
        + "If this is the only member, or no member is intact: run 'etcdnet snapshot restore' with the newest snapshot "
        + "and a new --data-dir; writes after that snapshot are lost";

    /// <summary>The advice for damage that is found while the member runs.</summary>
    public const string WhileRunning =
        "Check the disk. If the cluster has other members: restart this member, and it fetches their state. "
        + "If this is the only member: first copy the keys that are still readable ('etcdnet get'), because "
        + "'snapshot save' fails on damaged data and the member may not start again; then restore the newest snapshot";

    /// <summary>The advice for files in a format version that this release does not support.</summary>
    public const string OtherVersion = "Use the release that wrote it";
}
