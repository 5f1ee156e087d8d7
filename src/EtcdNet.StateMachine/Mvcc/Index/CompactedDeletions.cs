using System.Security.Cryptography;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Remembers the compacted tombstones while an index is built, because collection may have moved a dead put to a
/// position after its tombstone. An entry takes at most about 140 bytes, whatever the length of its key.
/// </summary>
internal sealed class CompactedDeletions
{
    // A longer key is replaced by its hash. Clients choose the keys, so the hash must resist collisions.
    private const int KeyBytesMax = 96;

    private readonly PageTree _revisions = new(new PagePool());
    private Revision _newest;

    /// <summary>Records a deletion that is later than all recorded deletions of its key.</summary>
    public void Add(ReadOnlySpan<byte> key, Revision revision)
    {
        _newest = revision > _newest ? revision : _newest;
        _revisions.Set(
            Identify(key, stackalloc byte[1 + KeyBytesMax]),
            VersionCodec.HistoryKey(0, revision, stackalloc byte[VersionCodec.HistoryKeyBytesMax]));
    }

    /// <summary>Returns whether a key was deleted at or after a revision.</summary>
    public bool Covers(ReadOnlySpan<byte> key, Revision revision) => revision <= _newest
        && _revisions.TryGet(Identify(key, stackalloc byte[1 + KeyBytesMax]), out ReadOnlySpan<byte> deleted)
        && VersionCodec.HistoryKey(0, revision, stackalloc byte[VersionCodec.HistoryKeyBytesMax])
            .SequenceCompareTo(deleted) <= 0;

    // The first byte distinguishes a hash from a key with the same bytes.
    private static Span<byte> Identify(scoped ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        bool fits = key.TryCopyTo(buffer[1..]);
        buffer[0] = fits ? (byte)0 : (byte)1;
        return buffer[..(1 + (fits ? key.Length : SHA256.HashData(key, buffer[1..])))];
    }
}
