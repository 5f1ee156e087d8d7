using System.Buffers;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// Stores one immutable record per revision. Only the applier thread writes; any number of threads read concurrently
/// without blocking on it. After a crash, records written since the last checkpoint are recreated from the WAL.
/// </summary>
public interface IBackend
{
    /// <summary>
    /// Stores a record, which every thread can read once the call returns. <paramref name="keyValue"/> is a serialized
    /// mvccpb.KeyValue; a tombstone has only its key set. Writer thread only.
    /// </summary>
    /// <returns>The record's address and CRC-32C, which covers its revision, flags and bytes.</returns>
    RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue);

    /// <summary>Appends a record's serialized KeyValue to <paramref name="destination"/>. Thread-safe.</summary>
    /// <returns>
    /// False if the record was moved or dropped. The first parts of a large record may then have been appended.
    /// </returns>
    /// <exception cref="BackendCorruptedException">The record's checksum does not match.</exception>
    bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info);

    /// <summary>
    /// Reads several records in order, with less overhead per record than <see cref="TryRead"/>. It may stop early for
    /// any reason. If it does, read the first unread record with <see cref="TryRead"/>, which reports missing and
    /// corrupted records. Thread-safe.
    /// </summary>
    /// <returns>The number of records that the visitor accepted.</returns>
    int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker);

    /// <summary>
    /// Marks a record as dead after compaction has removed it from the index. The record may stay readable until its
    /// space is reclaimed, which can happen at any later time. Writer thread only.
    /// </summary>
    void Release(in RecordLocation record);

    /// <summary>The bytes used on disk or in memory, including dead records (etcd's "db size").</summary>
    long SizeInBytes { get; }

    /// <summary>The bytes of the live records (etcd's "db size in use"). Loading a state recounts them.</summary>
    long SizeInUseInBytes { get; set; }

    /// <summary>Returns what a record with a serialized KeyValue of this size adds to the bytes in use.</summary>
    long StoredSizeOf(int keyValueBytes) => keyValueBytes;
}

/// <summary>Receives the records that IBackend.ReadMany reads, one at a time.</summary>
public interface IRecordVisitor
{
    /// <summary>
    /// Receives the next record. The bytes belong to the store and are valid only during the call, which must not
    /// access the store.
    /// </summary>
    /// <returns>False to reject the record and stop the read.</returns>
    bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue);
}

/// <summary>The index of a backend's records, as collection needs it. Writer thread only.</summary>
public interface IRecordOwner
{
    /// <summary>Returns whether the backend must keep a record. The bytes are the serialized KeyValue.</summary>
    bool IsLive(Revision revision, ReadOnlySpan<byte> keyValue);

    /// <summary>Changes the address of a live record that was copied.</summary>
    void Move(Revision revision, ReadOnlySpan<byte> keyValue, long address);

    /// <summary>Makes the new addresses visible to readers. The old ones may become unreadable afterwards.</summary>
    void PublishMoves();
}

/// <summary>Where a record is stored.</summary>
/// <param name="Revision">The revision of the record.</param>
/// <param name="Address">The address that the backend reported. A backend never reuses an address.</param>
/// <param name="Size">The size of the serialized KeyValue.</param>
/// <param name="Generation">
/// Identifies the backend by the number of snapshots that were installed since startup. In another backend, the address
/// could lie inside a value, whose bytes a client can make look like a record.
/// </param>
public readonly record struct RecordLocation(Revision Revision, long Address, int Size, int Generation = 0);

/// <summary>The metadata of a stored record.</summary>
/// <param name="Tombstone">Whether the record is a deletion.</param>
/// <param name="Crc">The checksum of the complete record.</param>
/// <param name="Address">See <see cref="RecordLocation.Address"/>.</param>
/// <param name="OmittedBytes">
/// The size of the value field if it was left out of the record's bytes. Only a scan that rebuilds the key index at
/// startup does so.
/// </param>
public readonly record struct RecordInfo(bool Tombstone, uint Crc, long Address = 0, int OmittedBytes = 0);

/// <summary>
/// Thrown when a record is not in the backend, because it was compacted during the read or has been lost.
/// </summary>
public sealed class RecordMissingException(Revision revision) : Exception($"record of revision {revision} is missing")
{
    /// <summary>The revision of the missing record.</summary>
    public Revision Revision { get; } = revision;
}

/// <summary>
/// Thrown when a stored record is corrupted, for example when its checksum does not match. Other records are not
/// affected.
/// </summary>
public sealed class BackendCorruptedException(Revision revision, string detail)
    : Exception($"record of revision {revision} is damaged: {detail}")
{
    /// <summary>The revision of the corrupted record.</summary>
    public Revision Revision { get; } = revision;
}
