using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>Keeps one connection to each member, and repeats calls that an election interrupts. Thread-safe.</summary>
internal sealed class AgingClient(ProcessCluster cluster) : IDisposable
{
    private const string CompactedMessage = "etcdserver: mvcc: required revision has been compacted";
    private const int KeysPerPage = 500;
    private static readonly TimeSpan s_attemptLimit = TimeSpan.FromSeconds(15);
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    private readonly GrpcTestClient[] _clients =
        [.. cluster.Select(server => new GrpcTestClient(server.ClientUrl, cluster.Security.Root))];

    public async Task<T> CallAsync<T>(ClusterMember member, string method, IMessage request)
        where T : class, IMessage<T>, new() => (await RepeatAsync<T>(member, method, request)).Answer;

    public Task<StatusResponse> StatusAsync(ClusterMember member) =>
        CallAsync<StatusResponse>(member, "Maintenance/Status", new StatusRequest());

    /// <summary>Compacts, and checks that the preceding revision can no longer be read.</summary>
    public async Task CompactAsync(ClusterMember member, long revision)
    {
        var request = new CompactionRequest { Revision = revision, Physical = true };
        var reply = await RepeatAsync<CompactionResponse>(member, "KV/Compact", request);
        // The error shows that an earlier attempt has succeeded.
        Assert.True(reply.Status == GrpcStatus.OK || reply.Message == CompactedMessage, reply.Message);
        var read = new RangeRequest { Key = s_zero, Revision = revision - 1 };
        Assert.Equal(CompactedMessage, (await RepeatAsync<RangeResponse>(member, "KV/Range", read)).Message);
    }

    /// <summary>Lists all keys at a revision in pages, as Kubernetes does, and compares each page and count.</summary>
    public async Task ExpectAsync(ClusterMember member, long revision, KeyValue[] expected)
    {
        var request = new RangeRequest { Key = s_zero, RangeEnd = s_zero, Revision = revision, Limit = KeysPerPage };
        int left = expected.Length;
        foreach (KeyValue[] pairs in expected.Chunk(KeysPerPage))
        {
            var page = await CallAsync<RangeResponse>(member, "KV/Range", request);
            Assert.True(
                page.Count == left && page.Kvs.SequenceEqual(pairs),
                $"{member} returned a wrong page from {pairs[0].Key.ToStringUtf8()} at revision {revision}, "
                + $"with {page.Kvs.Count} of {page.Count} keys; expected {pairs.Length} of {left}");
            left -= pairs.Length;
            request.Key = ByteString.CopyFrom([.. pairs[^1].Key, 0]);
        }
    }

    /// <summary>Moves the leadership without a call to the third member, which may be paused.</summary>
    public async Task MoveLeaderAsync(ClusterMember from, ClusterMember to)
    {
        var move = new MoveLeaderRequest { TargetID = (await StatusAsync(to)).Header.MemberId };
        await Deadline.UntilAsync(
            async () =>
            {
                await AttemptAsync<MoveLeaderResponse>(from, "Maintenance/MoveLeader", move);
                return (await StatusAsync(to)).Leader == move.TargetID;
            },
            ProcessCluster.Limit,
            $"{to} to become the leader");
    }

    public void Dispose() => Array.ForEach(_clients, static client => client.Dispose());

    private Task<GrpcReply<T>> AttemptAsync<T>(ClusterMember member, string method, IMessage request)
        where T : class, IMessage<T>, new() =>
        GoClient.AttemptAsync<T>(_clients[member.Number], method, request, s_attemptLimit);

    private async Task<GrpcReply<T>> RepeatAsync<T>(ClusterMember member, string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        GrpcReply<T>? reply = null;
        await Deadline.UntilAsync(
            async () => (reply = await AttemptAsync<T>(member, method, request)).Status
                is not (GrpcStatus.Unavailable or GrpcStatus.DeadlineExceeded),
            ProcessCluster.Limit,
            () => $"{method} on {member}, which last returned {reply?.Status}: {reply?.Message}");
        return reply!;
    }
}
