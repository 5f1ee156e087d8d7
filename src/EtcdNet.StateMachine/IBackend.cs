using System.Buffers;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// Port to the place where the bytes of revisions live. One record a revision, written once, never changed.
/// One thread writes (the applier); any number of threads read at the same time and never wait for it.
/// What was put since the last checkpoint is made again from the write-ahead log after a crash.
/// </summary>
public interface IBackend
{
    /// <summary>
    /// Stores a record. Writer only. <paramref name="keyValue"/> is a marshalled mvccpb.KeyValue (only key set for a tombstone).
    /// Readable by every thread when the call returns.
    /// </summary>
    /// <returns>CRC-32C of the record (revision, flags and bytes), for the checkpoint's sum.</returns>
    uint Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue);

    /// <summary>Reads a record; appends its KeyValue bytes to <paramref name="destination"/>. Any thread.</summary>
    /// <returns>False when there is no such record.</returns>
    /// <exception cref="BackendDamagedException">The record is there but its checksum does not match.</exception>
    /// <exception cref="RecordMissingException">Only its beginning is there, which was appended.</exception>
    bool TryRead(Revision revision, IBufferWriter<byte> destination, out RecordInfo info);

    /// <summary>
    /// Reads records one after the other, with less work for each than <see cref="TryRead"/>. It may end early for any reason: what is behind is for
    /// <see cref="TryRead"/>, which tells when a record is missing or damaged. Any thread.
    /// </summary>
    /// <returns>How many the taker has taken.</returns>
    int ReadMany(ReadOnlySpan<Revision> revisions, IRecordTaker taker);

    /// <summary>
    /// The index no longer refers to this revision (compaction finished with it). Writer only. Its space may be taken
    /// back at any later time; the record may stay readable until then.
    /// </summary>
    /// <returns>The record's CRC-32C, to be taken off the checkpoint's sum.</returns>
    uint Release(Revision revision);

    /// <summary>Bytes taken from the disk or memory, dead records included ("db size").</summary>
    long SizeInBytes { get; }

    /// <summary>Bytes of records that are not released ("db size in use").</summary>
    long SizeInUseInBytes { get; }
}

/// <summary>Gets the records that are read together.</summary>
public interface IRecordTaker
{
    /// <summary>The next record, whose bytes are the store's: they are valid during the call, which must not read or write in the store.</summary>
    /// <returns>False when it was not taken: the reading ends before it.</returns>
    bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue);
}

/// <summary>What is known of a record besides its bytes.</summary>
public readonly record struct RecordInfo(bool Tombstone, uint Crc);

/// <summary>A record is not in the backend: compacted away under a reader, or else lost.</summary>
public sealed class RecordMissingException(Revision revision) : Exception($"record of revision {revision} is missing")
{
    /// <summary>The record that was wanted.</summary>
    public Revision Revision { get; } = revision;
}

/// <summary>A stored record does not match its checksum. Only this record is affected.</summary>
public sealed class BackendDamagedException(Revision revision, string detail)
    : Exception($"record of revision {revision} is damaged: {detail}")
{
    /// <summary>The record that cannot be trusted.</summary>
    public Revision Revision { get; } = revision;
}
