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
    /// The bits of <see cref="RevisionKey.Hash"/> that all records of a hash chain share. They are the bits that a
    /// FASTER index of 2 MiB uses to select an entry.
    /// </summary>
    internal const ulong MaskMin = (1UL << (RevisionKey.TagBits + 15)) - 1;

    private const int IndexBytesPerRecord = 12;
    private const int BucketBytes = 64;

    /// <summary>
    /// Returns a mask of the hash bits that the records of a hash chain share. More live records at the time the store
    /// is opened mean a larger FASTER index, and so a wider mask.
    /// </summary>
    internal static ulong MaskFor(long liveRecords)
    {
        ulong buckets = BitOperations.RoundUpToPowerOf2((ulong)Math.Max(BucketBytes, IndexBytesPerRecord * liveRecords)) / BucketBytes;
        return ((buckets << RevisionKey.TagBits) - 1) | MaskMin;
    }
}
