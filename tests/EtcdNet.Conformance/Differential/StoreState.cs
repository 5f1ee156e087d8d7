namespace EtcdNet.Conformance.Differential;

/// <summary>The known revisions of both stores, used to generate meaningful requests.</summary>
internal sealed class StoreState
{
    /// <summary>The revision after the last response.</summary>
    public long Revision { get; set; } = 1;

    /// <summary>The last compacted revision.</summary>
    public long Compacted { get; set; }
}
