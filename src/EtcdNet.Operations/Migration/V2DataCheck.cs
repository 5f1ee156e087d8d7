using EtcdNet.Raft;
using EtcdNet.Storage;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Rejects the import of an etcd data directory if it holds v2 data that this member would not serve, or v2 writes that
/// this member would apply differently from etcd.
/// </summary>
internal static class V2DataCheck
{
    private const int ShownKeysMax = 5;

    /// <summary>Replays the rest of the WAL, as etcd does at startup, and checks the result.</summary>
    /// <param name="members">The state at the database's last entry. The replay updates it.</param>
    /// <param name="entries">The entries after that one.</param>
    /// <param name="committed">The commit index in the WAL.</param>
    /// <param name="now">Keys whose TTL has passed do not count; etcd deletes them right after it starts.</param>
    /// <exception cref="DataDirectoryException">The v2 store holds keys, users or roles.</exception>
    public static void ThrowIfDataRemains(
        EtcdMembers members, IReadOnlyList<Entry> entries, ulong committed, DateTimeOffset now)
    {
        members.Replay(entries.Where(entry => entry.Index <= committed));
        // With several voters, the entries after the commit index may later be committed or discarded. Check for v2
        // data both without and with them.
        if (!members.HasSingleVoter)
            ThrowIfAny(members.V2.UserKeys(now));
        members.Replay(entries.Where(entry => entry.Index > committed));
        ThrowIfAny(members.V2.UserKeys(now));
    }

    /// <summary>
    /// Rejects a directory update that etcd 3.4 accepted after the database's last entry. The member applies those
    /// entries by the rules of etcd 3.5, so it would fail the update and lose an acknowledged write.
    /// </summary>
    /// <param name="members">The state after the entire WAL was replayed.</param>
    /// <param name="databaseIndex">The index of the database's last entry.</param>
    /// <exception cref="DataDirectoryException">The WAL has such an update.</exception>
    public static void ThrowIfDirectoryUpdateRemains(EtcdMembers members, ulong databaseIndex)
    {
        if (members.LastDirectoryUpdateIndex <= databaseIndex)
            return;
        throw new DataDirectoryException(
            "etcd 3.4 updated the TTL of a v2 directory after its last v3 write, and the import would lose that "
            + "update. Start etcd, pause its v2 clients, write any v3 key (ETCDCTL_API=3 etcdctl put KEY VALUE), "
            + "and then stop etcd gracefully. Nothing was changed");
    }

    private static void ThrowIfAny(IReadOnlyList<string> keys)
    {
        if (keys.Count == 0)
            return;
        string shown = string.Join(", ", keys.Take(ShownKeysMax)) + (keys.Count > ShownKeysMax ? ", ..." : "");
        throw new DataDirectoryException(
            $"etcd holds keys of the v2 API ({keys.Count}: {shown}). Start with --enable-v2 to import and serve "
            + "them, or delete them with etcd first. Nothing was changed");
    }
}
