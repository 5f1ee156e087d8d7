using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// Parses log entries, with the same result on every member and in every replay. The log may contain anything that an
/// etcd member accepted: unknown fields with groups of any depth, and transactions nested as deeply as that member's
/// <c>--max-txn-ops</c> allows.
/// </summary>
internal static class EntryReader
{
    /// <summary>
    /// The maximum message nesting depth. Each nested transaction adds two levels. Parsing and applying at this depth
    /// needs a stack of <see cref="StackBytes"/>.
    /// </summary>
    public const int LevelsMax = 50_000;

    /// <summary>
    /// The stack size of the thread that applies entries. The OS commits only the pages that are used.
    /// </summary>
    public const int StackBytes = 64 << 20;

    private static readonly MessageReader s_reader = new(InternalRaftRequest.Descriptor, LevelsMax);
    private static readonly MessageReader s_v2Reader = new(Request.Descriptor, levelsMax: 10);
    private static readonly MessageSchema s_shape = MessageSchema.Of(InternalRaftRequest.Descriptor);

    /// <summary>
    /// Parses an entry. A v2 API request is returned in <see cref="InternalRaftRequest.V2"/>, whichever encoding it
    /// used.
    /// </summary>
    /// <exception cref="IOException">
    /// The entry is not a request, or is nested more deeply than any member accepts.
    /// </exception>
    public static InternalRaftRequest Read(ReadOnlySpan<byte> entry) => LargeObjects.Create(
        entry.Length,
        entry,
        static bytes => V2Entry.IsV2(bytes)
            ? new InternalRaftRequest { V2 = (Request)s_v2Reader.Read(bytes) }
            : (InternalRaftRequest)s_reader.Read(bytes));

    /// <summary>
    /// Returns the request that other members will parse from an entry. This is the original object if a cheap check
    /// shows that serialization was lossless. Otherwise the entry is parsed.
    /// </summary>
    /// <param name="written">The request that was serialized.</param>
    /// <param name="entry">The serialized request.</param>
    public static InternalRaftRequest AsRead(InternalRaftRequest written, ReadOnlySpan<byte> entry) =>
        RoundTripCheck.IsLossless(entry, s_shape) ? written : Read(entry);
}
