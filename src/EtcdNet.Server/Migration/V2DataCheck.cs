using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Server.Consensus.Entries;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Etcd;
using Entry = EtcdNet.Raft.Entry;
using EntryType = EtcdNet.Raft.EntryType;

namespace EtcdNet.Server.Migration;

/// <summary>
/// Rejects an import that would drop v2 data. etcd keeps its v2 store only in snapshot files and in the WAL, so the
/// check replays the WAL on the snapshot, as etcd does at startup.
/// </summary>
internal sealed class V2DataCheck
{
    private const int ShownKeysMax = 5;

    private readonly EtcdMembers _members;
    private readonly EtcdV2Tree _tree;

    /// <summary>Starts with the v2 store of a snapshot file.</summary>
    /// <param name="members">The members at the snapshot. The replay updates them.</param>
    /// <param name="snapshot">The snapshot file; null if the WAL starts with the first entry.</param>
    /// <param name="database">Identifies the release: etcd records the term from 3.5 on.</param>
    public V2DataCheck(EtcdMembers members, EtcdSnapFile? snapshot, EtcdState database)
    {
        _members = members;
        _tree = EtcdV2Tree.Load(snapshot?.Store ?? default);
        _tree.UpdatesDirectories = database.Term == 0;
    }

    /// <summary>Applies entries to the members and to the v2 store.</summary>
    public void Replay(IEnumerable<Entry> entries)
    {
        foreach (Entry entry in entries.Where(static entry => entry.Data.Length > 0))
        {
            if (entry.Type != EntryType.Normal)
                ApplyConfChange(entry);
            else if (MembershipEntryScanner.Contains(entry.Type, entry.Data.Span))
                ApplyRequest(entry);
        }
    }

    /// <summary>Replays the rest of the WAL and checks the result.</summary>
    /// <param name="entries">The entries that were not replayed yet.</param>
    /// <param name="committed">The commit index in the WAL.</param>
    /// <param name="now">Keys whose TTL has passed do not count; etcd deletes them right after it starts.</param>
    /// <exception cref="DataDirectoryException">The v2 store holds keys, users or roles.</exception>
    public void ThrowIfDataRemains(IReadOnlyList<Entry> entries, ulong committed, DateTimeOffset now)
    {
        Replay(entries.Where(entry => entry.Index <= committed));
        // A cluster may still commit or discard the remaining entries, so neither outcome may hold data.
        if (!_members.HasSingleVoter)
            ThrowIfNotEmpty(now);
        Replay(entries.Where(entry => entry.Index > committed));
        ThrowIfNotEmpty(now);
    }

    private void ThrowIfNotEmpty(DateTimeOffset now)
    {
        IReadOnlyList<string> keys = _tree.UserKeys(now);
        if (keys.Count == 0)
            return;
        string shown = string.Join(", ", keys.Take(ShownKeysMax)) + (keys.Count > ShownKeysMax ? ", ..." : "");
        throw new DataDirectoryException(
            $"etcd holds keys of the v2 API ({keys.Count}: {shown}), which EtcdNet and etcd 3.6 do not support. "
            + "Start etcd with --enable-v2, copy the keys to v3 if you need them, delete them, and stop etcd again. "
            + "Nothing was changed");
    }

    private void ApplyConfChange(in Entry entry)
    {
        var change = ConfChange.Parser.ParseFrom(entry.Data.Span);
        // A removal deletes the member and records its ID.
        if (_members.TryApply(entry, change))
            _tree.CountMembershipWrites(change.Type == ConfChangeType.ConfChangeRemoveNode ? 2u : 1u);
    }

    private void ApplyRequest(in Entry entry)
    {
        InternalRaftRequest request = EntryReader.Read(entry.Data.Span);
        _members.Apply(entry, request);
        if (request.V2 is { } v2)
            _tree.Apply(v2);
        else
            _tree.CountMembershipWrites(1);
    }
}
