using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Server.Offline;

/// <summary>A stopped member whose cluster has lost its majority for good: what it has, and how it becomes a cluster of its own.</summary>
public sealed class LostMajority : IDisposable
{
    private readonly StoppedMember _member;

    private LostMajority(StoppedMember member)
    {
        _member = member;
        Unconfirmed = member.Files.Wal.LastIndex - Math.Min(member.Committed, member.Files.Wal.LastIndex);
        // What was not known to be committed may have been acknowledged, and is kept.
        member.ApplyUpTo(member.Files.Wal.LastIndex);
    }

    /// <summary>Id of the member.</summary>
    public ulong MemberId => _member.Id;

    /// <summary>Id of its cluster.</summary>
    public ulong ClusterId => _member.Files.Wal.Metadata.ClusterId;

    /// <summary>All members that it knows of.</summary>
    public IReadOnlyList<Member> Members => _member.Machine.Members.Members;

    /// <summary>The last entry of its log.</summary>
    public EntryId LastEntry => new(_member.Machine.ConsistentTerm, _member.Machine.ConsistentIndex);

    /// <summary>Entries at the end of its log of which it does not know whether the majority had them.</summary>
    public ulong Unconfirmed { get; }

    /// <summary>Its newest revision.</summary>
    public long Revision => _member.Machine.Store.CurrentRevision;

    /// <summary>Keys there are.</summary>
    public long Keys => _member.Machine.Store.LiveKeys;

    /// <summary>Nobody else votes: there is nothing to be recovered.</summary>
    public bool IsAlone => _member.Configuration is { Learners.Count: 0, VotersOutgoing.Count: 0, Voters: [var only] } && only == MemberId;

    /// <summary>Reads the member's data, and keeps it locked.</summary>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir; null: the log is in the data directory.</param>
    /// <exception cref="DataDirectoryException">There is no member, it runs, or its data is damaged.</exception>
    public static LostMajority Open(string dataDirectory, string? logDirectory)
    {
        StoppedMember member = StoppedMember.Open(dataDirectory, logDirectory, FileDisk.Create());
        try
        {
            return new LostMajority(member);
        }
        catch
        {
            member.Dispose();
            throw;
        }
    }

    /// <summary>Removes all others from its cluster, in one write: the next start is one of a cluster of one.</summary>
    /// <exception cref="DataDirectoryException">This member is none any more, or a change of several members is under way.</exception>
    public void MakeAlone(ILogger log)
    {
        MemberOptions options = StoppedMember.OptionsOf(_member.Files.Directory.Root, null) with { PeerUrls = _member.Machine.Members.Find(MemberId)?.PeerUrls ?? [] };
        LoneCluster.Make(_member.Files, _member.Machine, _member.Configuration, options, log);
    }

    /// <inheritdoc/>
    public void Dispose() => _member.Dispose();
}
