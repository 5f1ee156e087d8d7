namespace EtcdNet.Model;

/// <summary>The ways in which a member gets a state from elsewhere.</summary>
public enum Arrival
{
    /// <summary>A snapshot from the leader, which includes its dead records.</summary>
    Snapshot,

    /// <summary>A peer's state that replaces a lost store at startup.</summary>
    Repair,

    /// <summary>A directory that is built from a backup.</summary>
    Restore,

    /// <summary>A directory that is built from records which, as in etcd's files, can include dead ones.</summary>
    Import,
}
