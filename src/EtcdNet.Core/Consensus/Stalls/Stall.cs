using System.Globalization;

namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>A step that every write passes.</summary>
public enum Stage
{
    /// <summary>Saving entries in the write-ahead log.</summary>
    Wal,

    /// <summary>Replicating entries until they are committed.</summary>
    Commit,

    /// <summary>Applying committed entries.</summary>
    Apply,

    /// <summary>The Raft loop, which drives the other stages.</summary>
    Raft,
}

/// <summary>Why the clients of a member may be better off with another one.</summary>
public enum Impairment
{
    /// <summary>The member keeps up with its cluster.</summary>
    None,

    /// <summary>The member has no contact with a leader. The others may be no better.</summary>
    Isolated,

    /// <summary>The other members make progress without this one.</summary>
    Behind,
}

/// <summary>A stage that has work and does not advance.</summary>
/// <param name="Stage">The stage.</param>
/// <param name="Duration">How long the stage has waited, or how far the member is behind the others.</param>
public sealed record Stall(Stage Stage, TimeSpan Duration)
{
    /// <summary>The start of <see cref="Message"/>, by which tools recognize it.</summary>
    public const string Prefix = "etcdnet: stalled: ";

    /// <summary>The description for health checks, the status and the log.</summary>
    public string Message =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Cause} for {Duration.TotalSeconds:0}s");

    /// <summary>Returns the name of a stage in metrics and log fields.</summary>
    public static string NameOf(Stage stage) => stage switch
    {
        Stage.Wal => "wal",
        Stage.Commit => "commit",
        Stage.Apply => "apply",
        _ => "raft",
    };

    private string Cause => Stage switch
    {
        Stage.Wal => "writes have been waiting for the WAL disk",
        Stage.Commit => "entries have been waiting for replication",
        Stage.Apply => "committed entries have been waiting to be applied",
        _ => "the Raft loop has not run",
    };
}
