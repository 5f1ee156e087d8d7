using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Increases the revision of a state as <c>etcdutl</c> does: a record with an empty key, which clients cannot read, is
/// written at the new revision, and earlier revisions count as compacted.
/// </summary>
internal static class BumpRecord
{
    // The store's limit, less headroom for new writes.
    private const long RevisionMax = (1L << 50) - (1L << 40);

    /// <summary>Writes the record at a positive amount above a revision, and returns the resulting state.</summary>
    /// <exception cref="InvalidDataException">The amount is too large.</exception>
    public static StateImage Write(IBackend backend, StateImage state, long revision, long amount)
    {
        if (amount > RevisionMax - revision)
        {
            throw new InvalidDataException(
                $"--bump-revision is too large for revision {revision}: the sum may be at most {RevisionMax}");
        }
        revision += amount;
        RecordInfo record = backend.Put(new Revision(revision, 0), tombstone: false, []);
        SmallState small = SmallState.Parser.ParseFrom(state.SmallState.Span);
        small.CompactRevision = Math.Max(small.CompactRevision, revision);
        // The lost entries may have cleared a lease checkpoint, which would then end a renewed lease early.
        foreach (Protocol.Leasepb.Lease lease in small.Leases)
            lease.RemainingTTL = 0;
        return state with
        {
            Revision = Math.Max(state.Revision, revision),
            CompactRevision = small.CompactRevision,
            RecordCount = state.RecordCount + 1,
            RecordCrcSum = unchecked(state.RecordCrcSum + record.Crc),
            SmallState = small.ToByteArray(),
        };
    }
}
