namespace EtcdNet.Core.Consensus.Apply;

/// <summary>Receives the events of the <see cref="Applier"/>, on the thread that is running the applier.</summary>
internal interface IApplierOutput
{
    /// <summary>The maintenance that the applier runs between batches.</summary>
    IHousekeeping Housekeeping { get; }

    /// <summary>Reports that a batch or a snapshot is applied and visible to readers.</summary>
    void OnApplied();

    /// <summary>Reports that the first entry of a term is applied.</summary>
    void OnNewTermApplied(ulong term);

    /// <summary>Reports that the membership may have changed.</summary>
    void OnMembersChanged();

    /// <summary>Reports that this member has been removed from the cluster and must stop.</summary>
    void OnRemoved();

    /// <summary>Reports that a snapshot from the leader has replaced the state and is visible to readers.</summary>
    void OnStateReplaced();
}
