using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Memory;

namespace EtcdNet.Core.Consensus.Reads;

/// <summary>
/// The reads that share one leadership confirmation. The lock of the <see cref="ReadIndexGate"/> guards a round until
/// the gate removes it.
/// </summary>
internal sealed class ReadRound(ulong number)
{
    private readonly List<(Action<IThreadPoolWorkItem> Post, List<PendingRead> Reads)> _places = [];
    private TaskCompletionSource? _done;
    private bool _wasSeen;
    private volatile bool _hasEnded;

    public ulong Number { get; } = number;

    /// <summary>Whether the reads that arrived together have all joined, so that the round may start.</summary>
    public bool IsComplete { get; set; }

    /// <summary>The index that must be applied before the reads may proceed.</summary>
    public ulong Index { get; set; }

    /// <summary>True when <see cref="End"/> has notified every read. Thread-safe.</summary>
    public bool HasEnded => _hasEnded;

    public long Started { get; set; }

    public long Asked { get; set; }

    /// <summary>Adds a read to this round. The read's continuation runs on the thread pool.</summary>
    public Task Join() => (_done ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <summary>Adds a read. One work item completes all reads of the round that use the same scheduler.</summary>
    /// <param name="client">The waiting client.</param>
    /// <param name="post">The client's scheduler, which runs that work item.</param>
    /// <param name="isFirst">Whether this is the round's first read with that scheduler.</param>
    public ValueTask Join(IWaitingClient client, Action<IThreadPoolWorkItem> post, out bool isFirst)
    {
        int place = 0;
        while (place < _places.Count && !ReferenceEquals(_places[place].Post, post))
            place++;
        isFirst = place == _places.Count;
        if (isFirst)
            _places.Add((post, []));
        var read = new PendingRead(client);
        _places[place].Reads.Add(read);
        return read.Task;
    }

    /// <summary>
    /// Moves cancelled reads from this round to <paramref name="cancelled"/>. The first call does nothing, because most
    /// rounds end within a Raft tick and are not worth scanning.
    /// </summary>
    public void RemoveCancelled(List<PendingRead> cancelled)
    {
        if (_wasSeen)
        {
            foreach ((_, List<PendingRead> reads) in _places)
                reads.RemoveAll(read => IsCancelled(read, cancelled));
        }
        _wasSeen = true;
    }

    /// <summary>Notifies all reads. Call outside of the lock. If it throws, it may be called again.</summary>
    /// <param name="error">Why the reads fail, or null.</param>
    /// <param name="usesThreadPool">
    /// True to use the thread pool instead of the clients' schedulers, one of which may have failed before.
    /// </param>
    public void End(Exception? error = null, bool usesThreadPool = false)
    {
        foreach ((Action<IThreadPoolWorkItem> post, List<PendingRead> reads) in _places)
        {
            if (reads.Count == 0)
                continue;
            foreach (PendingRead read in reads)
                read.Error = error;
            var batch = new CompletionBatch<PendingRead>([.. reads]);
            if (usesThreadPool)
                FailureScope.Queue(FailureScope.Current, batch);
            else
                post(batch);
        }
        if (error is null)
            _done?.TrySetResult();
        else
            _done?.TrySetException(error);
        _hasEnded = true;
    }

    private static bool IsCancelled(PendingRead read, List<PendingRead> cancelled)
    {
        CancellationToken cancellation = read.Client.Cancellation;
        if (!cancellation.IsCancellationRequested)
            return false;
        read.Error = new OperationCanceledException(cancellation);
        cancelled.Add(read);
        return true;
    }
}
