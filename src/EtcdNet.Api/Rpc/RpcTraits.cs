namespace EtcdNet.Api.Rpc;

/// <summary>The properties of an RPC that decide when a member serves it. Each row of a table declares them.</summary>
[Flags]
internal enum RpcTraits
{
    /// <summary>Only a voting member with the cluster's data serves the call.</summary>
    None = 0,

    /// <summary>A learner serves the call.</summary>
    OnLearner = 1,

    /// <summary>A diverged member serves the call.</summary>
    OnDiverged = 2,

    /// <summary>A member that has never caught up serves the call, so it must need no authorization.</summary>
    OnNewMember = 4,

    /// <summary>The call is about this member or accepts stale data, so it is never redirected.</summary>
    Local = 8,

    /// <summary>Every version of the Go client repeats the call after any error with the code Unavailable.</summary>
    Repeatable = 16,

    /// <summary>The call is a health check or renews leases, so client limits do not apply.</summary>
    Unlimited = 32,

    /// <summary>The Go client reopens this stream, and loses nothing by that.</summary>
    Reopened = 64,

    /// <summary>The Go client reopens this stream, but a compaction in the meantime can end its watches.</summary>
    Resumed = 128,

    /// <summary>An operator needs the call to examine a member that cannot serve clients.</summary>
    Diagnostic = OnDiverged | Local,

    /// <summary>Every member that runs serves the call.</summary>
    Always = Diagnostic | OnLearner | OnNewMember,
}
