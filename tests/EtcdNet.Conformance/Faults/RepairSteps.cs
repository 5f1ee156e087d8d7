using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>Procedures that go wrong halfway. Each starts a cluster, and leaves a majority of it running.</summary>
internal static class RepairSteps
{
    /// <summary>Replaces a member. Another one fails before the new one starts.</summary>
    public static async Task ReplaceDuringFailureAsync(ProcessCluster cluster)
    {
        await cluster.StartAllAsync();
        (ClusterMember survivor, ClusterMember replaced) = (cluster.Members[0], cluster.Members[2]);
        await cluster.LeadAsync(survivor);
        // Patroni needs a cluster version, which is decided only while all members run.
        using var http = new HttpClient { BaseAddress = survivor.Server.ClientUrl };
        await Deadline.UntilAsync(
            async () => await http.GetStringAsync("/version") is var versions
                && !versions.Contains("\"3.0.0\"") && !versions.Contains("not_decided"),
            ProcessCluster.Limit);
        ulong id = (await replaced.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest()))
            .Header.MemberId;
        await cluster.RejoinAsync(replaced);
        await ChangeAsync<MemberRemoveResponse>(
            survivor, "Cluster/MemberRemove", new MemberRemoveRequest { ID = id }, "member not found");
        await AddAsync(survivor, replaced.Place);
        await cluster.Members[1].StopAsync();
        replaced.Server.Launch();
    }

    /// <summary>Bootstraps with a bare majority, of which one member fails before the others start.</summary>
    public static async Task StartLateAsync(ProcessCluster cluster)
    {
        ClusterMember[] first = [.. cluster.Members.Take((cluster.Count / 2) + 1)];
        await Task.WhenAll(first.Select(static member => member.StartAsync()));
        await first[0].StopAsync();
        foreach (ClusterMember late in cluster.Members.Except(first))
            await late.LaunchAsync();
    }

    /// <summary>Adds a second member, interrupts its download, and starts it again without data.</summary>
    public static async Task RepeatJoinAsync(ProcessCluster cluster, PeerProxies proxies)
    {
        ClusterMember first = cluster.Members[0];
        await first.StartAsync();
        await first.CallAsync<PutResponse>("KV/Put", new PutRequest
        {
            Key = ByteString.CopyFromUtf8("large"),
            Value = ByteString.CopyFrom(new byte[1_000_000]),
        });
        var place = ServerPlace.OnLoopback("second");
        await AddAsync(first, place);
        await UntilAsync(hasLeader: false);
        proxies.LosesLargeData = true;
        ClusterMember second = cluster.Join(place, $"{first.Place.InitialCluster},{place.InitialCluster}");
        second.Server.Launch();
        await UntilAsync(hasLeader: true);
        await cluster.RejoinAsync(second);
        await UntilAsync(hasLeader: false);
        proxies.LosesLargeData = false;
        second.Server.Launch();

        Task UntilAsync(bool hasLeader) => Deadline.UntilAsync(
            async () => await first.StatusAsync() is { } status && (status.Leader != 0) == hasLeader,
            ProcessCluster.Limit);
    }

    private static Task AddAsync(ClusterMember via, ServerPlace place) => ChangeAsync<MemberAddResponse>(
        via, "Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { place.PeerUrl } }, "already exists");

    /// <summary>Repeats a change until it succeeds, or until its error shows that an earlier attempt did.</summary>
    private static Task ChangeAsync<T>(ClusterMember via, string method, IMessage request, string doneError)
        where T : class, IMessage<T>, new() => Deadline.UntilAsync(
        async () => await via.TryCallAsync<T>(method, request) is var reply
            && (reply.Status == GrpcStatus.OK || reply.Message.Contains(doneError, StringComparison.Ordinal)),
        ProcessCluster.Limit, method);
}
