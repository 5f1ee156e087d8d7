using System.Numerics;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// In format 1 each record holds the address of the last one before it that would share its entry in FASTER's own hash index. Earlier releases, which use
/// that index, find the older record by this link alone; so it is written as they write it, and a member can go back to them.
/// </summary>
internal static class RecordLinks
{
    /// <summary>The link of a record that collides with none.</summary>
    internal const long None = 1;

    /// <summary>The bits of <see cref="RevisionKey.Hash"/> that linked records share at least: those of an index of 2 MiB.</summary>
    internal const ulong MaskMin = (1UL << (RevisionKey.TagBits + 15)) - 1;

    private const int IndexBytesPerRecord = 12;
    private const int BucketBytes = 64;

    /// <summary>The bits that they share in a store that had so many live records when it was opened.</summary>
    internal static ulong MaskFor(long liveRecords)
    {
        ulong buckets = BitOperations.RoundUpToPowerOf2((ulong)Math.Max(BucketBytes, IndexBytesPerRecord * liveRecords)) / BucketBytes;
        return ((buckets << RevisionKey.TagBits) - 1) | MaskMin;
    }
}
