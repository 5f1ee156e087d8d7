using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Google.Protobuf;
using Serilog;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Inspects a stopped member whose cluster has permanently lost quorum, and turns it into a single-member cluster.
/// </summary>
public sealed class QuorumLossRecovery : IDisposable
{
    private readonly StoppedMember _member;

    private QuorumLossRecovery(StoppedMember member)
    {
        _member = member;
        Unconfirmed = member.Files.Wal.LastIndex - Math.Min(member.Committed, member.Files.Wal.LastIndex);
        // Keep entries that are not known to be committed, because they may have been acknowledged.
        member.ApplyUpTo(member.Files.Wal.LastIndex);
    }

    /// <summary>The member ID.</summary>
    public ulong MemberId => _member.Id;

    /// <summary>The cluster ID.</summary>
    public ulong ClusterId => _member.Files.Wal.Metadata.ClusterId;

    /// <summary>The member's history record, or null if its file is missing or damaged.</summary>
    public HistoryRecord? History =>
        new HistoryFile(_member.Files.Directory.Root, Serilog.Core.Logger.None).Read(_member.Files.Wal.Metadata);

    /// <summary>The cluster's members according to this member's log.</summary>
    public IReadOnlyList<Member> Members => _member.Machine.Members.Members;

    /// <summary>The last entry in the WAL.</summary>
    public EntryId LastEntry => new(_member.Machine.ConsistentTerm, _member.Machine.ConsistentIndex);

    /// <summary>The number of entries at the end of the WAL that are not known to be committed.</summary>
    public ulong Unconfirmed { get; }

    /// <summary>The latest revision.</summary>
    public long Revision => _member.Machine.Store.CurrentRevision;

    /// <summary>The number of live keys, without the empty key of a bumped revision.</summary>
    public long Keys => _member.Machine.Store.CountNow(
        new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) });

    /// <summary>Whether this is already the only member, so that no recovery is needed.</summary>
    public bool IsAlone => _member.Configuration is { Learners.Count: 0, VotersOutgoing.Count: 0, Voters: [var only] } && only == MemberId;

    /// <summary>Opens and locks the member's data.</summary>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    /// <exception cref="DataDirectoryException">The member is missing or running, or its data is corrupt.</exception>
    public static QuorumLossRecovery Open(string dataDirectory, string? logDirectory)
    {
        StoppedMember member = StoppedMember.Open(dataDirectory, logDirectory, FileDisk.Create());
        try
        {
            return new QuorumLossRecovery(member);
        }
        catch
        {
            member.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Removes all other members in one write, so that this member restarts as a single-member cluster.
    /// </summary>
    /// <param name="bump">
    /// The amount to add to the revision in the same write. All earlier revisions then count as compacted. 0 disables
    /// both.
    /// </param>
    /// <param name="log">Receives the result.</param>
    /// <exception cref="DataDirectoryException">
    /// This member was removed, or a joint configuration change is in progress.
    /// </exception>
    /// <exception cref="InvalidDataException">The amount is too large.</exception>
    public void ResetToSingleMember(long bump, ILogger log)
    {
        MemberOptions options = StoppedMember.OptionsOf(_member.Files.Directory.Root, null) with { PeerUrls = _member.Machine.Members.Find(MemberId)?.PeerUrls ?? [] };
        var history = new HistoryFile(options.DataDirectory, log);
        StateMachine.StateMachine machine = _member.Machine;
        var reset = SingleMemberReset.Plan(_member.Files, machine, _member.Configuration, options, bump > 0);
        if (bump == 0)
        {
            reset.Append(history, log);
            return;
        }
        // No entry can express a bump. The result therefore replaces the WAL like a leader's snapshot, so that neither
        // a restart nor a new member can replay the entries without it.
        foreach (Entry entry in reset.Entries)
            DirectApply.To(machine, entry);
        reset.Install(BumpRecord.Write(_member.Files.Backend, machine.Capture(), Revision, bump), history, log);
    }

    /// <inheritdoc/>
    public void Dispose() => _member.Dispose();
}
