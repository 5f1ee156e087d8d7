namespace EtcdNet.Server.Consensus;

/// <summary>Reads that one confirmation of the leader is enough for. Under the lock of the <see cref="ReadIndexGate"/> until it is taken out of there.</summary>
internal sealed class ReadRound(ulong number)
{
    private readonly List<(Action<IThreadPoolWorkItem> Post, List<PendingRead> Reads)> _places = [];
    private TaskCompletionSource? _done;
    private bool _wasSeen;
    private volatile bool _hasEnded;

    public ulong Number { get; } = number;

    /// <summary>All that are about to join have done so.</summary>
    public bool IsComplete { get; set; }

    /// <summary>What has to be applied before the reads are made.</summary>
    public ulong Index { get; set; }

    /// <summary>True when <see cref="End"/> has notified every read. Any thread.</summary>
    public bool HasEnded => _hasEnded;

    public long Started { get; set; }

    public long Asked { get; set; }

    /// <summary>For who goes on on a thread of the pool.</summary>
    public Task Join() => (_done ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <summary>For who goes on together with others.</summary>
    /// <param name="client">Who.</param>
    /// <param name="post">Where they are told.</param>
    /// <param name="isFirst">Of those who are told there.</param>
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

    /// <summary>Takes out the clients that do not wait any longer. To look is not worth it before the second tick.</summary>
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
    /// <param name="usesThreadPool">Bypasses the clients' own dispatchers, one of which may have failed before.</param>
    public void End(Exception? error = null, bool usesThreadPool = false)
    {
        foreach ((Action<IThreadPoolWorkItem> post, List<PendingRead> reads) in _places)
        {
            if (reads.Count == 0)
                continue;
            foreach (PendingRead read in reads)
                read.Error = error;
            var batch = new AnswerBatch<PendingRead>([.. reads]);
            if (usesThreadPool)
                ThreadPool.UnsafeQueueUserWorkItem(batch, preferLocal: false);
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
