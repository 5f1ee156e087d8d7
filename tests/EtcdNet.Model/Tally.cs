namespace EtcdNet.Model;

/// <summary>Counts what a run exercised, so that tests can confirm that it covered enough. Thread-safe.</summary>
public sealed class Tally
{
    private readonly long[] _arrivals = new long[Enum.GetValues<Arrival>().Length];
    private long _revisions;
    private long _refusals;
    private long _events;
    private long _restarts;
    private long _powerCuts;
    private long _fromCheckpoint;
    private long _fromSavedIndex;
    private long _compactions;
    private long _collectedBytes;

    /// <summary>Revisions created.</summary>
    public long Revisions => Interlocked.Read(ref _revisions);

    /// <summary>Requests that were rejected.</summary>
    public long Refusals => Interlocked.Read(ref _refusals);

    /// <summary>Events that watchers received.</summary>
    public long Events => Interlocked.Read(ref _events);

    /// <summary>Graceful restarts.</summary>
    public long Restarts => Interlocked.Read(ref _restarts);

    /// <summary>Simulated power losses.</summary>
    public long PowerCuts => Interlocked.Read(ref _powerCuts);

    /// <summary>Restarts that recovered from a checkpoint.</summary>
    public long FromCheckpoint => Interlocked.Read(ref _fromCheckpoint);

    /// <summary>Restarts that loaded a saved key index.</summary>
    public long FromSavedIndex => Interlocked.Read(ref _fromSavedIndex);

    /// <summary>Successful compactions.</summary>
    public long Compactions => Interlocked.Read(ref _compactions);

    /// <summary>Store bytes scanned by space reclamation.</summary>
    public long CollectedBytes => Interlocked.Read(ref _collectedBytes);

    /// <summary>Returns how often a state has arrived in one way.</summary>
    public long CountOf(Arrival arrival) => Interlocked.Read(ref _arrivals[(int)arrival]);

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Revisions} revisions, {Refusals} refusals, {Events} events watched, {Compactions} compactions, {CollectedBytes >> 20} MiB collected, "
        + $"{Restarts} restarts and {PowerCuts} power cuts, {FromCheckpoint} of them recovered from a checkpoint "
        + $"and {FromSavedIndex} from a saved index";

    internal void AddRevisions(long count) => Interlocked.Add(ref _revisions, count);

    internal void Add(Arrival arrival) => Interlocked.Increment(ref _arrivals[(int)arrival]);

    internal void AddRefusal() => Interlocked.Increment(ref _refusals);

    internal void AddEvents(int count) => Interlocked.Add(ref _events, count);

    internal void AddRestart(bool powerCut) => Interlocked.Increment(ref powerCut ? ref _powerCuts : ref _restarts);

    internal void AddFromCheckpoint() => Interlocked.Increment(ref _fromCheckpoint);

    internal void AddFromSavedIndex() => Interlocked.Increment(ref _fromSavedIndex);

    internal void AddCompaction() => Interlocked.Increment(ref _compactions);

    internal void AddCollected(long bytes) => Interlocked.Add(ref _collectedBytes, bytes);
}
