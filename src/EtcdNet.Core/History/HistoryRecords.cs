using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.History;

/// <summary>Creates the record with which a member starts.</summary>
internal static class HistoryRecords
{
    /// <summary>The term of a bootstrapped or restored member. The first election has a higher one.</summary>
    public const ulong BootstrapTerm = 1;

    /// <summary>Returns the record for a member's data: the stored one, unless it is missing or outdated.</summary>
    /// <param name="stored">The record in the member's file, or null.</param>
    /// <param name="self">The member's IDs.</param>
    /// <param name="term">The Raft term in the WAL.</param>
    /// <param name="lastIndex">The last index in the WAL.</param>
    /// <param name="origin">Computes the origin of a member that has not taken part in Raft.</param>
    /// <param name="newId">Returns a random number other than 0.</param>
    public static HistoryRecord AtStart(
        HistoryRecord? stored, WalMetadata self, ulong term, ulong lastIndex, Func<ulong> origin, Func<ulong> newId)
    {
        if (stored is not null && (stored.IsAdmitted || term <= BootstrapTerm))
            return stored;
        var record = new HistoryRecord { ClusterId = self.ClusterId, MemberId = self.MemberId, Instance = newId() };
        // The member has taken part in Raft as etcd or EtcdNet 0.1.0, or it has lost the file.
        if (term > BootstrapTerm)
            record.IsAdmitted = true;
        // A new log has one entry for each initial member, and that of a joining member is empty.
        else if (lastIndex == 1)
            return Alone(self, newId);
        else if (lastIndex > 1)
            record.Origin = origin();
        return record;
    }

    /// <summary>Returns the record of a member that begins a history on its own.</summary>
    public static HistoryRecord Alone(WalMetadata self, Func<ulong> newId)
    {
        ulong instance = newId();
        return new HistoryRecord
        {
            ClusterId = self.ClusterId,
            MemberId = self.MemberId,
            Instance = instance,
            IsAdmitted = true,
            HistoryId = newId(),
            Instances = { [self.MemberId] = instance },
        };
    }

    /// <summary>
    /// Returns a digest of the state that a bootstrap or restore created. It uses only values that are equal whether
    /// <c>etcdutl</c> or EtcdNet restored the snapshot, and it reads every key once.
    /// </summary>
    public static ulong OriginOf(StateMachine.StateMachine machine)
    {
        (long revision, ulong auth) = (machine.Store.CurrentRevision, machine.Auth.View.Revision);
        string leases = string.Join(',', machine.Leases.Snapshot().Select(static lease => lease.Id).Order());
        ulong v2 = machine.V2.Store.HasUserData ? machine.V2.Store.Index : 0;
        if (revision <= 1 && leases.Length == 0 && auth <= 1 && v2 == 0)
            return HistoryCards.EmptyOrigin;
        string facts = FormattableString.Invariant($"{revision} {machine.HashKv(0).Hash} {leases} {auth} {v2}");
        return BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(facts))) | 1;
    }

    /// <summary>Returns a random ID, which always has 16 hexadecimal digits.</summary>
    public static ulong NewId() =>
        BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(8)) | (1UL << 60);
}
