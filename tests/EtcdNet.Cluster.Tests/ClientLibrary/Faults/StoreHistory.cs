using EtcdNet.Client;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>
/// Every change of the store, read without the client under test before a compaction discards it. Not thread-safe.
/// </summary>
internal sealed class StoreHistory(ProcessCluster cluster)
{
    private static readonly ByteString s_all = ByteString.CopyFrom(0);

    public List<Change> Changes { get; } = [];

    public List<long> Compactions { get; } = [];

    /// <summary>The revision up to which the history is complete.</summary>
    public long Revision => Changes is [.., var last] ? last.Revision : 1;

    public static Entry EntryOf(KeyValue pair) =>
        new(pair.Key, pair.Value, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);

    /// <summary>Reads the changes up to at least the current revision from a member that has a quorum.</summary>
    public async Task ReadAsync(ClusterMember member)
    {
        var read = await member.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = s_all });
        using var client = new Testing.Clients.EtcdClient(member.Server.ClientUrl, cluster.Security.Root);
        using var stream = client.Watch();
        stream.Send(new() { CreateRequest = new() { Key = s_all, RangeEnd = s_all, StartRevision = Revision + 1 } });
        while (Revision < read.Header.Revision)
        {
            WatchResponse response = await stream.NextAsync(ProcessCluster.Limit);
            Assert.False(response.Canceled, $"{member} canceled the watch of the history: {response}");
            foreach (Event change in response.Events)
            {
                Assert.InRange(change.Kv.ModRevision, Revision, Revision + 1);
                ChangeKind kind = change.Type == Event.Types.EventType.Put ? ChangeKind.Put : ChangeKind.Delete;
                Changes.Add(new(kind, EntryOf(change.Kv), change.Kv.ModRevision));
            }
        }
    }

    /// <summary>Discards the revisions that have been read.</summary>
    public Task CompactAsync(ClusterMember member)
    {
        Compactions.Add(Revision);
        var request = new CompactionRequest { Revision = Revision };
        return Deadline.UntilAsync(
            async () => (await member.TryCallAsync<CompactionResponse>("KV/Compact", request)).Status
                // The error shows that an earlier attempt has succeeded.
                is GrpcStatus.OK or GrpcStatus.OutOfRange,
            ProcessCluster.Limit,
            $"a compaction on {member}");
    }

    /// <summary>Returns the changes of the keys with a prefix.</summary>
    public IEnumerable<Change> Under(string prefix) =>
        Changes.Where(change => change.Entry.Key.ToString().StartsWith(prefix, StringComparison.Ordinal));
}
