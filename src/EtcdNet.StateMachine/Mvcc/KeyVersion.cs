using System.Runtime.InteropServices;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>The index's metadata for one version of a key, available without reading the record.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct KeyVersion
{
    /// <summary>The limits of all releases: 35 years at a million revisions per second.</summary>
    public const long MaxRevision = (1L << 50) - 1;
    public const long MaxVersion = (1L << 46) - 1;
    public const int MaxSub = (1 << 30) - 1;

    /// <summary>The size from which a record is read individually and needs its own memory reservation.</summary>
    private const int LargeBytes = (16 << 10) - 1;

    /// <summary>The main revision (mod_revision).</summary>
    public long Main;

    /// <summary>The position within the main revision.</summary>
    public int Sub;

    /// <summary>The revision at which the key was last created; 0 for a tombstone.</summary>
    public long Create;

    /// <summary>The number of puts since the key was created; 0 for a tombstone.</summary>
    public long Version;

    /// <summary>The lease ID, or 0.</summary>
    public long Lease;

    /// <summary>The checksum of the record.</summary>
    public uint Crc;

    // The remaining fields of the record's location.
    public long Address;
    public int Size;
    public int Generation;

    public readonly bool IsTombstone => Version == 0;

    /// <summary>The revision since which the key has existed or, for a tombstone, has not.</summary>
    public readonly long LastChange => IsTombstone ? Main : Create;

    public readonly bool HasLease => Lease != 0;

    public readonly bool IsLarge => Size >= LargeBytes;

    public readonly bool IsInRange =>
        Main is > 0 and <= MaxRevision && Sub is >= 0 and <= MaxSub && Version <= MaxVersion && Create <= Main;

    public readonly Revision Revision => new(Main, Sub);

    public readonly RecordLocation Location => new(Revision, Address, Size, Generation);

    /// <summary>
    /// Returns whether a compaction removes this version even if it is the newest one at the compact revision. A
    /// tombstone exactly at that revision is kept, so that a watcher starting there sees the deletion (as in etcd since
    /// 3.5.16).
    /// </summary>
    public readonly bool IsTombstoneBefore(long compactRevision) => IsTombstone && Main < compactRevision;
}
