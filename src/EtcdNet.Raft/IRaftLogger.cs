namespace EtcdNet.Raft;

/// <summary>The severity of a log message, in ascending order.</summary>
public enum RaftLogLevel
{
    /// <summary>Details of replication.</summary>
    Debug = 0,

    /// <summary>Elections, configurations, snapshots.</summary>
    Info,

    /// <summary>A proposal, campaign or snapshot was rejected, or the leader lost its quorum.</summary>
    Warn,

    /// <summary>An invalid message was received.</summary>
    Error,
}

/// <summary>
/// Receives Raft's log messages on the thread that owns the node. Implementations must not call back into the node.
/// </summary>
public interface IRaftLogger
{
    /// <summary>Returns true if the level is logged. Raft skips formatting messages for other levels.</summary>
    bool IsEnabled(RaftLogLevel level);

    /// <summary>Writes one message, which contains no line break.</summary>
    void Write(RaftLogLevel level, string text);
}
