using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Consensus;

/// <summary>Tells the store which keys the next entries put. Only a hint: nothing depends on it, and what is no put is passed over. Applier's turn.</summary>
internal static class EntryLookahead
{
    /// <summary>Entries that are looked at together.</summary>
    public const int Entries = MvccStore.PrefetchedKeysMax;

    /// <summary>Looks at those from one on.</summary>
    public static void Look(MvccStore store, IReadOnlyList<Entry> entries, int first)
    {
        Keys keys = default;
        int count = 0;
        for (int i = first, end = Math.Min(entries.Count, first + Entries); i < end; i++)
        {
            if (entries[i] is { Type: EntryType.Normal } entry && KeyOf(entry.Data) is { IsEmpty: false } key)
                keys[count++] = key;
        }
        if (count > 1)
            store.Prefetch(keys[..count]);
    }

    /// <summary>The key of an entry that begins as a put does; else empty.</summary>
    internal static ReadOnlyMemory<byte> KeyOf(ReadOnlyMemory<byte> entry)
    {
        var reader = new FieldReader(entry.Span);
        return reader.TryReadTag(out uint tag) && tag == EntryEncoder.PutTag && reader.TryReadVarint(out _)
            && reader.TryReadTag(out tag) && tag == EntryEncoder.KeyTag && reader.TryReadBytes(out ReadOnlySpan<byte> key)
            ? entry.Slice(reader.Position - key.Length, key.Length)
            : default;
    }

    [InlineArray(Entries)]
    private struct Keys
    {
        private ReadOnlyMemory<byte> _first;
    }
}
