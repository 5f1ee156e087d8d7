namespace EtcdNet.Core.Serving;

/// <summary>The conditions that restrict what a member serves. Several can hold at once.</summary>
[Flags]
public enum ServingState
{
    /// <summary>The member serves everything.</summary>
    None = 0,

    /// <summary>The member's data differs from that of a majority.</summary>
    Diverged = 1,

    /// <summary>The member is new, and has seen a peer with data that it does not have.</summary>
    KeptOut = 2,

    /// <summary>
    /// The member has never caught up with its cluster, so it cannot know whether authentication is enabled.
    /// </summary>
    Joining = 4,

    /// <summary>The member does not vote, and is not a replica.</summary>
    Learner = 8,

    /// <summary>The member knows no leader.</summary>
    Leaderless = 16,

    /// <summary>The member is isolated, or behind the others.</summary>
    Impaired = 32,

    /// <summary>The member is impaired and asks its clients to use another member.</summary>
    Redirecting = 64,
}
