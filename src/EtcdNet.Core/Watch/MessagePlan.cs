namespace EtcdNet.Core.Watch;

/// <summary>
/// Divides a watcher's events into messages. Clients resume after the revision of the last event that they saw, so a
/// message that is not a fragment must end with a complete revision.
/// </summary>
/// <param name="fragmentBytes">The size at which a fragment ends, or null if the watcher wants no fragments.</param>
internal sealed class MessagePlan(int? fragmentBytes)
{
    // gRPC's default receive limit, less the fields that precede the events. Only a single revision can exceed it.
    private const int EventBytesMax = (4 << 20) - 256;

    private long _revision;

    // The part of the last message that belongs to the last revision.
    private Message _tail;

    /// <summary>The messages, in order.</summary>
    public List<Message> Messages { get; } = new(1);

    /// <summary>Adds the next event.</summary>
    public void Add(long revision, int bytes)
    {
        if (revision != _revision)
            (_revision, _tail) = (revision, default);
        if (Messages is not [.., var last])
        {
            Messages.Add(default);
        }
        else if (last.Bytes + bytes >= fragmentBytes)
        {
            (Messages[^1], _tail) = (last with { IsFragment = true }, default);
            Messages.Add(default);
        }
        else if (last.Bytes + bytes > EventBytesMax && last.Events > _tail.Events)
        {
            Messages[^1] = new Message(last.Events - _tail.Events, last.Bytes - _tail.Bytes);
            Messages.Add(_tail);
        }
        (Messages[^1], _tail) = (Messages[^1].With(bytes), _tail.With(bytes));
    }

    /// <summary>Removes all events.</summary>
    public void Clear()
    {
        Messages.Clear();
        _tail = default;
    }

    /// <summary>The number and the encoded size of a message's events.</summary>
    internal readonly record struct Message(int Events, long Bytes, bool IsFragment = false)
    {
        public Message With(int eventBytes) => new(Events + 1, Bytes + eventBytes);
    }
}
