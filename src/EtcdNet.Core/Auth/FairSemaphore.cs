namespace EtcdNet.Core.Auth;

/// <summary>
/// A semaphore with a bounded queue that serves its clients in round-robin order. If the queue is full, it rejects the
/// newest waiter of the client that has the most, so that one client cannot block the others. Thread-safe.
/// </summary>
/// <param name="slots">The number of concurrent holders.</param>
/// <param name="waitersMax">The number of waiters of all clients together. Operations take time linear in it.</param>
internal sealed class FairSemaphore(int slots, int waitersMax)
{
    private readonly Lock _gate = new();

    // The clients that have waiters, in the order of their turns.
    private readonly List<ClientQueue> _queues = [];
    private int _freeSlots = slots;
    private int _waiters;

    /// <summary>Waits for a slot. Returns false if the queue is full; otherwise call <see cref="Release"/>.</summary>
    public async Task<bool> WaitAsync(string client, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        var waiter = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        ClientQueue? queue;
        lock (_gate)
        {
            if (_freeSlots > 0)
            {
                _freeSlots--;
                return true;
            }
            queue = _queues.Find(candidate => candidate.Client == client);
            if (_waiters == waitersMax && !TryEvict(longerThan: (queue?.Waiters.Count ?? 0) + 1))
                return false;
            if (queue is null)
                _queues.Add(queue = new ClientQueue(client));
            queue.Waiters.Add(waiter);
            _waiters++;
        }
        using (cancellation.Register(() => Cancel(queue, waiter, cancellation)))
            return await waiter.Task.ConfigureAwait(false);
    }

    /// <summary>Passes a slot to the next client, or frees it if no client is waiting.</summary>
    public void Release()
    {
        lock (_gate)
        {
            if (_queues is not [var next, ..])
            {
                _freeSlots++;
                return;
            }
            _queues.RemoveAt(0);
            _queues.Add(next);
            Remove(next, 0).SetResult(true);
        }
    }

    private bool TryEvict(int longerThan)
    {
        ClientQueue? longest = _queues.MaxBy(static queue => queue.Waiters.Count);
        if (longest is null || longest.Waiters.Count <= longerThan)
            return false;
        Remove(longest, longest.Waiters.Count - 1).SetResult(false);
        return true;
    }

    private void Cancel(ClientQueue queue, TaskCompletionSource<bool> waiter, CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (queue.Waiters.IndexOf(waiter) is >= 0 and var index)
                Remove(queue, index).SetCanceled(cancellation);
        }
    }

    private TaskCompletionSource<bool> Remove(ClientQueue queue, int index)
    {
        TaskCompletionSource<bool> waiter = queue.Waiters[index];
        queue.Waiters.RemoveAt(index);
        _waiters--;
        if (queue.Waiters.Count == 0)
            _queues.Remove(queue);
        return waiter;
    }

    private sealed class ClientQueue(string client)
    {
        public string Client { get; } = client;

        public List<TaskCompletionSource<bool>> Waiters { get; } = [];
    }
}
