using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>Two states of a key. A state is null if the key does not exist in it.</summary>
internal readonly record struct KeyChange(KeyValue? Before, KeyValue? After)
{
    public ByteString Key => (After ?? Before!).Key;

    /// <summary>Whether the states differ in more than their revisions.</summary>
    public bool IsDifferent => Before?.Value != After?.Value || Before?.Lease != After?.Lease;

    /// <summary>+ for an added key, - for a deleted one, and ~ for a changed one.</summary>
    public char Sign => Before is null ? '+' : After is null ? '-' : '~';

    /// <summary>Reverses <see cref="ToEvent"/>.</summary>
    public static KeyChange Of(Event change) =>
        new(change.PrevKv, change.Type == Event.Types.EventType.Put ? change.Kv : null);

    /// <summary>Returns the differences between two sequences that are sorted by key, or all their keys.</summary>
    public static async IAsyncEnumerable<KeyChange> BetweenAsync(
        IAsyncEnumerable<KeyValue> before, IAsyncEnumerable<KeyValue> after, bool all = false)
    {
        await using var left = before.ConfigureAwait(false).GetAsyncEnumerator();
        await using var right = after.ConfigureAwait(false).GetAsyncEnumerator();
        bool hasLeft = await left.MoveNextAsync(), hasRight = await right.MoveNextAsync();
        while (hasLeft || hasRight)
        {
            int order = !hasLeft ? 1 : !hasRight ? -1 : left.Current.Key.Span.SequenceCompareTo(right.Current.Key.Span);
            var change = new KeyChange(order <= 0 ? left.Current : null, order >= 0 ? right.Current : null);
            if (all || change.IsDifferent)
                yield return change;
            if (order <= 0)
                hasLeft = await left.MoveNextAsync();
            if (order >= 0)
                hasRight = await right.MoveNextAsync();
        }
    }

    /// <summary>Returns the change in the form of a watch event.</summary>
    public Event ToEvent() => new()
    {
        Type = After is null ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = After ?? new KeyValue { Key = Key },
        PrevKv = Before,
    };
}

/// <summary>Counts changes by their kind.</summary>
internal sealed class ChangeCounts
{
    private long _added;

    public long Changed { get; private set; }

    public long Total { get; private set; }

    public void Add(KeyChange change)
    {
        Total++;
        _added += change.Sign == '+' ? 1 : 0;
        Changed += change.Sign == '~' ? 1 : 0;
    }

    public override string ToString() => $"{_added} added, {Changed} changed, {Total - _added - Changed} deleted";
}
