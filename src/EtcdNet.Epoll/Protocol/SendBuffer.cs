namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Accumulates bytes while the previous batch is being sent. One batch is sent at a time, by the thread that flushes
/// first.
/// </summary>
/// <param name="gate">
/// The lock shared with the writers. Callers must hold it for members marked "Requires the lock"; other members take it
/// briefly.
/// </param>
/// <param name="send">Sends bytes, and completes when it can accept more. Fails if the connection is lost.</param>
/// <param name="sent">Called after each batch, when space is available again.</param>
/// <param name="broken">Called once when the connection is lost.</param>
/// <param name="arrays">Provides the memory.</param>
internal sealed class SendBuffer(
    Lock gate, Func<ReadOnlyMemory<byte>, ValueTask> send, Action sent, Action broken,
    ConnectionArrays arrays = default)
{
    private const int BytesMin = 4 << 10;

    private byte[] _gathered = [];
    private int _gatheredCount;
    private int _sendingCount;
    private int _lastCount;
    private bool _isSending;
    private TaskCompletionSource? _allSent;
    private int _awaitedCount;

    /// <summary>The number of unsent bytes. Exact only under the lock.</summary>
    public int Count => _gatheredCount + _sendingCount;

    /// <summary>Whether the connection is lost. Requires the lock.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>
    /// Reserves space at the end of the buffer, which the caller must fill immediately. Requires the lock.
    /// </summary>
    public Span<byte> Reserve(int count)
    {
        if (IsBroken)
            _gatheredCount = 0;
        if (_gathered.Length - _gatheredCount < count)
        {
            // Size a new buffer for the previous batch, because a large batch is usually followed by another.
            int least = _gathered.Length == 0 ? Math.Max(BytesMin, _lastCount) : _gathered.Length * 4;
            byte[] larger = arrays.Rent(Math.Max(least, _gatheredCount + count));
            _gathered.AsSpan(0, _gatheredCount).CopyTo(larger);
            if (_gathered.Length > 0)
                arrays.Return(_gathered);
            _gathered = larger;
        }
        Span<byte> place = _gathered.AsSpan(_gatheredCount, count);
        _gatheredCount += count;
        return place;
    }

    /// <summary>Sends the buffered bytes. If a send is in progress, they are sent after it.</summary>
    public void Flush()
    {
        lock (gate)
        {
            if (_isSending || _gatheredCount == 0)
                return;
            _isSending = true;
        }
        Send();
    }

    /// <summary>Completes when at most the given number of bytes is unsent.</summary>
    public Task WhenLeftAsync(int bytesMax)
    {
        lock (gate)
        {
            if (IsBroken || Count <= bytesMax)
                return Task.CompletedTask;
            _awaitedCount = _allSent is null ? bytesMax : Math.Min(_awaitedCount, bytesMax);
            return (_allSent ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    private void Send()
    {
        while (TakeGathered() is { Count: > 0 } batch)
        {
            ValueTask sending;
            try
            {
                sending = send(batch);
            }
            catch (Exception)
            {
                Break(batch.Array!);
                return;
            }
            if (!sending.IsCompletedSuccessfully)
            {
                _ = SendOnAsync(sending, batch.Array!);
                return;
            }
            Sent(batch.Array!);
        }
    }

    private async Task SendOnAsync(ValueTask sending, byte[] batch)
    {
        try
        {
            await sending.ConfigureAwait(false);
        }
        catch (Exception)
        {
            Break(batch);
            return;
        }
        Sent(batch);
        Send();
    }

    private ArraySegment<byte> TakeGathered()
    {
        TaskCompletionSource? allSent;
        lock (gate)
        {
            if (_gatheredCount > 0)
            {
                var batch = new ArraySegment<byte>(_gathered, 0, _gatheredCount);
                _lastCount = _sendingCount = _gatheredCount;
                (_gathered, _gatheredCount) = ([], 0);
                return batch;
            }
            _isSending = false;
            (allSent, _allSent) = (_allSent, null);
        }
        allSent?.SetResult();
        return default;
    }

    private void Sent(byte[] batch)
    {
        arrays.Return(batch);
        TaskCompletionSource? waiter = null;
        lock (gate)
        {
            _sendingCount = 0;
            // The sent callback can add more bytes, so a wait for an empty buffer is completed later, by TakeGathered.
            if (_awaitedCount > 0 && Count <= _awaitedCount)
                (waiter, _allSent) = (_allSent, null);
        }
        waiter?.SetResult();
        sent();
    }

    private void Break(byte[] batch)
    {
        arrays.Return(batch);
        TaskCompletionSource? allSent;
        lock (gate)
        {
            IsBroken = true;
            (_isSending, _sendingCount, _gatheredCount) = (false, 0, 0);
            (allSent, _allSent) = (_allSent, null);
        }
        allSent?.SetResult();
        broken();
    }
}
