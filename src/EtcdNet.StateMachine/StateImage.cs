using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine;

/// <summary>
/// Everything that a checkpoint stores besides the records, captured between two entries. <see cref="RecordCount"/> and
/// <see cref="RecordCrcSum"/> cover exactly the records that are live at <see cref="FinishedCompactRevision"/>, so that
/// recovery can detect missing, modified or extra records.
/// </summary>
/// <param name="AppliedIndex">The index of the last entry included.</param>
/// <param name="AppliedTerm">The term of that entry.</param>
/// <param name="Revision">The current main revision.</param>
/// <param name="CompactRevision">The requested compact revision (etcd's scheduledCompactRev), or 0.</param>
/// <param name="FinishedCompactRevision">The latest compact revision whose dead records are all released, or 0.</param>
/// <param name="RecordCount">The number of live records.</param>
/// <param name="RecordCrcSum">The sum of their CRC-32C values, modulo 2^64.</param>
/// <param name="SmallState">
/// A serialized etcdnetpb.SmallState: leases, alarms, members, users, roles, versions and the Raft configuration.
/// </param>
public sealed record StateImage(
    ulong AppliedIndex, ulong AppliedTerm, long Revision, long CompactRevision, long FinishedCompactRevision,
    long RecordCount, ulong RecordCrcSum, ReadOnlyMemory<byte> SmallState)
{
    /// <summary>
    /// The bytes of records that RecordCount still includes but an unfinished compaction has already released. The
    /// compaction starts over after a restart, so these bytes count as in use again.
    /// </summary>
    public long ReleasedBytes { get; init; }
}

/// <summary>Receives one record of a scan. The span is only valid during the call.</summary>
public delegate void RecordVisitor(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue);

/// <summary>
/// Provides the records of a recovered backend in any order. The scan may include dead records, and a relocated record
/// may appear twice. The consumer must discard both kinds.
/// </summary>
public interface IRecordSource
{
    /// <summary>A saved index of the records that <see cref="Scan"/> leaves out, or null. Read it first.</summary>
    IImageReader? SavedIndex => null;

    /// <summary>The lowest address of a record.</summary>
    long FirstAddress => 0;

    /// <summary>Visits every record at least once.</summary>
    /// <exception cref="BackendCorruptedException">A record's checksum does not match.</exception>
    void Scan(RecordVisitor visitor);
}
