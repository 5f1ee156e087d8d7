using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Commands;

/// <summary>Checks the members of a cluster whose revision a restore or recovery has increased.</summary>
internal static class BumpedCluster
{
    /// <summary>Describes all keys with their values, revisions and leases.</summary>
    public static async Task<string> KeysAsync(EtcdClient client) =>
        string.Join('\n', (await client.RangeAsync(All(0))).Answer.Kvs);

    /// <summary>Checks the keys, the compaction of an old revision, and that all members apply a write alike.</summary>
    public static async Task AssertContinuesAsync(ServerProcess[] members, string keys, long old, long revision)
    {
        foreach (ServerProcess member in members)
        {
            using var client = new EtcdClient(member.ClientUrl);
            Assert.Equal(keys, await KeysAsync(client));
            Assert.Equal(revision, (await client.StatusAsync()).Answer.Header.Revision);
            Assert.EndsWith("compacted", (await client.RangeAsync(All(old))).Message, StringComparison.Ordinal);
            CommandResult watch =
                await EtcdNetCommand.RunAsync("watch", "key", $"--rev={old + 1}", "--endpoints", member.Endpoint);
            Assert.Contains("compacted", watch.Error, StringComparison.Ordinal);
        }
        using (var first = new EtcdClient(members[0].ClientUrl))
            Assert.Equal(revision + 1, (await first.PutAsync("on", "and on")).Answer.Header.Revision);
        var hashes = new HashSet<(uint, long)>();
        foreach (ServerProcess member in members)
        {
            using var client = new EtcdClient(member.ClientUrl);
            Assert.Equal(revision + 1, (await client.RangeAsync("on")).Answer.Kvs.Single().ModRevision);
            HashKVResponse hash = (await client.Grpc.CallAsync<HashKVResponse>(
                "/etcdserverpb.Maintenance/HashKV", new HashKVRequest())).Answer;
            hashes.Add((hash.Hash, hash.CompactRevision));
        }
        Assert.Equal(revision, Assert.Single(hashes).Item2);
    }

    private static RangeRequest All(long revision) =>
        new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Revision = revision };
}
