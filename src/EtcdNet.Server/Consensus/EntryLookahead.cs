using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Has the processor fetch what the next entries need: their keys in the store, and the requests of the clients that wait for them, which another thread has
/// made. Only a hint: nothing depends on it. Applier's turn.
/// </summary>
internal static class EntryLookahead
{
    /// <summary>Entries that are looked at together.</summary>
    public const int Entries = MvccStore.PrefetchedKeysMax;

    // Of a larger value the processor fetches the rest by itself.
    private const int ValueBytesMax = 512;

    /// <summary>Looks at those from one on. They take each step together, and so wait for memory together.</summary>
    public static void Look(MvccStore store, PendingProposals pending, IReadOnlyList<Entry> entries, int first)
    {
        (Group<ReadOnlyMemory<byte>> keys, Group<ulong> ids, Group<PendingProposal?> found) = (default, default, default);
        // Nobody waits in a replay, or at a follower that only follows.
        bool hasClients = pending.Bytes > 0;
        int count = 0;
        for (int i = first, end = Math.Min(entries.Count, first + Entries); i < end; i++)
        {
            if (entries[i] is { Type: EntryType.Normal } entry && KeyOf(entry.Data) is { IsEmpty: false } key)
                (keys[count], ids[count++]) = (key, hasClients ? EntryHeader.RequestId(entry.Data.Span) : 0);
        }
        if (count <= 1)
            return;
        Span<PendingProposal?> waiting = found[..(hasClients ? count : 0)];
        if (hasClients)
            pending.Find(ids[..count], waiting);
        foreach (PendingProposal? one in waiting)
            CacheHint.Fetch(one);
        foreach (PendingProposal? one in waiting)
        {
            CacheHint.Fetch(one?.PlainPut);
            CacheHint.Fetch(one?.Client);
        }
        store.Prefetch(keys[..count]);
        foreach (PendingProposal? one in waiting)
        {
            if (one?.PlainPut is { } put)
                CacheHint.Fetch(put.Value.Span, ValueBytesMax);
        }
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
    private struct Group<T>
    {
        private T _first;
    }
}
