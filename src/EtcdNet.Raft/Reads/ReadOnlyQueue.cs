using System.Buffers.Binary;

namespace EtcdNet.Raft.Reads;

/// <summary>
/// Queues reads until a quorum confirms the leader (Raft thesis §6.4). Confirming one read also confirms all earlier
/// reads.
/// </summary>
/// <remarks>
/// Heartbeats carry a sequence number that the leader assigns, not the caller's context. Callers may reuse a context,
/// and a delayed heartbeat response would then wrongly confirm newer reads.
/// </remarks>
internal sealed class ReadOnlyQueue
{
    private readonly List<Pending> _queue = [];
    private ulong _lastNumber;

    /// <summary>
    /// The sequence number of the newest read, encoded as a heartbeat context. A quorum that acknowledges this
    /// heartbeat confirms all pending reads.
    /// </summary>
    public ReadOnlyMemory<byte> LastContext => _queue.Count == 0 ? default : _queue[^1].Context;

    /// <summary>
    /// Queues a read at the current commit index, unless a read with the same caller context is pending.
    /// </summary>
    public void Add(ulong index, Message request)
    {
        foreach (var waiting in _queue)
        {
            if (waiting.Request.Entries[0].Data.Span.SequenceEqual(request.Entries[0].Data.Span))
                return;
        }

        var context = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(context, ++_lastNumber);
        _queue.Add(new Pending(request, index, context));
    }

    /// <summary>
    /// Records an acknowledgement from <paramref name="id"/>. Returns all acknowledgements of the read, or null if it
    /// is not pending.
    /// </summary>
    public IReadOnlyDictionary<ulong, bool>? Acknowledge(ulong id, ReadOnlyMemory<byte> context)
    {
        var at = Find(context.Span);
        if (at < 0)
            return null;
        _queue[at].Votes[id] = true;
        return _queue[at].Votes;
    }

    /// <summary>Removes and returns the confirmed read and all earlier reads.</summary>
    public IReadOnlyList<(Message Request, ulong Index)> Release(ReadOnlyMemory<byte> context)
    {
        var count = Find(context.Span) + 1;
        var released = new (Message Request, ulong Index)[count];
        for (var i = 0; i < count; i++)
            released[i] = (_queue[i].Request, _queue[i].Index);
        _queue.RemoveRange(0, count);
        return released;
    }

    public void Clear() => _queue.Clear();

    private int Find(ReadOnlySpan<byte> context)
    {
        // Heartbeats carry the newest context, so look from the end.
        for (var i = _queue.Count - 1; i >= 0; i--)
        {
            if (_queue[i].Context.Span.SequenceEqual(context))
                return i;
        }

        return -1;
    }

    private sealed record Pending(Message Request, ulong Index, ReadOnlyMemory<byte> Context)
    {
        public Dictionary<ulong, bool> Votes { get; } = [];
    }
}
