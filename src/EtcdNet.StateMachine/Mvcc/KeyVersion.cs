namespace EtcdNet.StateMachine.Mvcc;

/// <summary>The index's metadata for one version of a key, available without reading the record.</summary>
/// <param name="Main">The main revision (mod_revision).</param>
/// <param name="Sub">The position within the main revision.</param>
/// <param name="Create">The revision at which the key was last created; 0 for a tombstone.</param>
/// <param name="Version">The number of puts since the key was created; 0 for a tombstone.</param>
/// <param name="HasLease">True if the key has a lease. The lease ID is stored only in the record.</param>
/// <param name="Size">The record size in bytes; 0 if it is unknown, as for records of 16 KiB or more.</param>
internal readonly record struct KeyVersion(long Main, int Sub, long Create, long Version, bool HasLease, int Size = 0)
{
    public bool IsTombstone => Version == 0;

    /// <summary>
    /// True if compaction has removed this version but its slot remains (<see cref="PackedVersion.Drop"/>).
    /// </summary>
    public bool IsDropped => IsTombstone && Create != 0;

    public Revision Revision => new(Main, Sub);
}

/// <summary>
/// A <see cref="KeyVersion"/> packed into 24 bytes. Revisions take 50 bits (35 years at a million per second), versions
/// 46, sub-revisions 30 and sizes 14. <see cref="MainAndSize"/> is written last; 0 means that the slot is still empty.
/// </summary>
internal struct PackedVersion
{
    public const long MaxRevision = (1L << 50) - 1;

    /// <summary>
    /// Marks a 64-bit value as not being a packed revision and size. It sets all size bits, which no real version does.
    /// </summary>
    public const long NoVersion = ~MaxRevision;

    public const int MaxSub = (1 << 30) - 1;
    private const long MaxVersion = (1L << 46) - 1;
    private const int SizeMax = (1 << 14) - 2;
    private const int MainBits = 50;
    private const int TombstoneFlag = 1;
    private const int LeaseFlag = 2;

    public long MainAndSize;
    private ulong _createAndVersionHigh;
    private uint _subAndFlags;
    private uint _versionLow;

    /// <summary>
    /// Returns true if a version that was read from a file fits into the bit fields of a packed version.
    /// </summary>
    public static bool CanHold(in KeyVersion version) =>
        version is { Main: > 0 and <= MaxRevision, Sub: >= 0 and <= MaxSub, Version: <= MaxVersion }
        && version.Create <= version.Main;

    /// <summary>Sets all fields except <see cref="MainAndSize"/>.</summary>
    public void SetRest(in KeyVersion version)
    {
        Invariant.Check(version.Main <= MaxRevision && version.Create <= version.Main && version.Version <= MaxVersion);
        _createAndVersionHigh = ((ulong)version.Create << 14) | (ulong)(version.Version >> 32);
        _versionLow = (uint)version.Version;
        _subAndFlags = PackSub(version);
    }

    /// <summary>
    /// Marks the version as removed while keeping its slot. It then reads as a tombstone with a create revision, which
    /// no real tombstone has. Concurrent readers are not affected: a read at or after the compact revision selects this
    /// slot only if it was already a tombstone.
    /// </summary>
    public void Drop()
    {
        _versionLow = 0;
        _createAndVersionHigh = (ulong)MaxRevision << 14;
        _subAndFlags |= TombstoneFlag;
    }

    public readonly bool IsDropped => IsTombstone && _createAndVersionHigh != 0;

    public readonly KeyVersion Unpack(long mainAndSize) => new(
        MainOf(mainAndSize), SubOf(_subAndFlags), (long)(_createAndVersionHigh >> 14),
        (long)((_createAndVersionHigh & 0x3FFF) << 32 | _versionLow), HasLeaseIn(_subAndFlags), SizeOf(mainAndSize));

    public readonly bool IsTombstone => (_subAndFlags & TombstoneFlag) != 0;

    public static uint PackSub(in KeyVersion version)
    {
        Invariant.Check(version.Sub is >= 0 and <= MaxSub);
        return (uint)version.Sub << 2 | (version.HasLease ? LeaseFlag : 0u) | (version.IsTombstone ? TombstoneFlag : 0u);
    }

    public static long PackMain(in KeyVersion version)
    {
        Invariant.Check(version.Main is > 0 and <= MaxRevision);
        return version.Main | ((long)(version.Size <= SizeMax ? version.Size : 0) << MainBits);
    }

    public static long MainOf(long packed) => packed & MaxRevision;

    public static int SizeOf(long packed) => (int)((ulong)packed >> MainBits);

    public static int SubOf(uint packed) => (int)(packed >> 2);

    public static bool HasLeaseIn(uint packed) => (packed & LeaseFlag) != 0;
}
