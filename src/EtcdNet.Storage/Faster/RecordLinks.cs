using System.Numerics;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Computes the hash chain links of data format 1. Each record holds the address of the previous record that would
/// share its entry in FASTER's own hash index. Older releases use that index and need the links, so EtcdNet still
/// writes them to allow a downgrade.
/// </summary>
internal static class RecordLinks
{
    /// <summary>The link value of a record without a hash collision.</summary>
    internal const long None = 1;

    /// <summary>
    /// The bits of <see cref="RevisionKey.Hash"/> that linked records always share. They correspond to a 2 MiB FASTER
    /// index.
    /// </summary>
    internal const ulong MaskMin = (1UL << (RevisionKey.TagBits + 15)) - 1;

    private const int IndexBytesPerRecord = 12;
    private const int BucketBytes = 64;

    /// <summary>
    /// Returns the hash bits that linked records share, given the number of live records when the store was opened.
    /// </summary>
    internal static ulong MaskFor(long liveRecords)
    {
        ulong buckets = BitOperations.RoundUpToPowerOf2((ulong)Math.Max(BucketBytes, IndexBytesPerRecord * liveRecords)) / BucketBytes;
        return ((buckets << RevisionKey.TagBits) - 1) | MaskMin;
    }
}
