namespace EtcdNet.Core.Consensus.Apply;

/// <summary>Maintenance that needs write access to the state machine. The applier runs it between batches.</summary>
internal interface IHousekeeping
{
    /// <summary>Whether a slice of work is ready to run now.</summary>
    bool HasWork { get; }

    /// <summary>The longest time that an idle applier may wait before calling <see cref="Step"/> again.</summary>
    TimeSpan Interval { get; }

    /// <summary>
    /// A token that is cancelled while a pinned snapshot would hold back work that calls depend on. It is replaced
    /// afterwards. Thread-safe.
    /// </summary>
    CancellationToken Urgent => CancellationToken.None;

    /// <summary>Asks for a checkpoint that includes the entry being applied, so that it is not replayed.</summary>
    void RequestCheckpoint()
    {
    }

    /// <summary>Runs one slice of at most a few milliseconds. Returns false if there was nothing to do.</summary>
    bool Step();

    /// <summary>Finishes the work during a graceful shutdown. No other call follows.</summary>
    void Finish();
}
