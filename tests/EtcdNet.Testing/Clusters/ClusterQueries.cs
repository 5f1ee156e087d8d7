using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Clusters;

/// <summary>Finds and moves the leader of a running cluster, and waits for its members.</summary>
public static class ClusterQueries
{
    /// <summary>Returns the leader that a majority of the voters agrees on, or null.</summary>
    public static async Task<ClusterMember?> FindLeaderAsync(this ProcessCluster cluster)
    {
        IReadOnlyList<ClusterMember> voters = cluster.Voters;
        StatusResponse?[] statuses = await StatusesAsync(voters);
        int leader = Array.FindIndex(statuses, own => own is not null && own.Leader == own.Header.MemberId
            && statuses.Count(other => other?.Leader == own.Leader && other.RaftTerm == own.RaftTerm)
            > statuses.Length / 2);
        return leader < 0 ? null : voters[leader];
    }

    /// <summary>Waits for a leader and returns it.</summary>
    public static async Task<ClusterMember> LeaderAsync(this ProcessCluster cluster)
    {
        ClusterMember? leader = null;
        await Deadline.UntilAsync(
            async () => (leader = await cluster.FindLeaderAsync()) is not null, ProcessCluster.Limit, "a leader");
        return leader!;
    }

    /// <summary>Transfers the leadership until a member has it.</summary>
    public static async Task LeadAsync(this ProcessCluster cluster, ClusterMember target)
    {
        var status = await target.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
        var request = new MoveLeaderRequest { TargetID = status.Header.MemberId };
        await Deadline.UntilAsync(
            async () =>
            {
                ClusterMember leader = await cluster.LeaderAsync();
                return leader == target
                    || (await leader.TryCallAsync<MoveLeaderResponse>("Maintenance/MoveLeader", request)).Status
                    == GrpcStatus.OK;
            },
            ProcessCluster.Limit,
            $"{target} to become the leader");
    }

    /// <summary>Sends SIGKILL to the leader and waits until the other members have elected a new one.</summary>
    public static async Task KillLeaderAsync(this ProcessCluster cluster)
    {
        await (await cluster.LeaderAsync()).Server.KillAsync();
        await cluster.LeaderAsync();
    }

    /// <summary>Returns host:port of every member, with the leader first.</summary>
    public static async Task<string[]> EndpointsFromLeaderAsync(this ProcessCluster cluster)
    {
        ClusterMember leader = await cluster.LeaderAsync();
        return [.. cluster.Members.OrderBy(member => member != leader).Select(static member => member.Place.Endpoint)];
    }

    /// <summary>Returns a random follower.</summary>
    public static async Task<ClusterMember> FollowerAsync(this ProcessCluster cluster, Random random)
    {
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember[] others = [.. cluster.Voters.Where(member => member != leader)];
        return others[random.Next(others.Length)];
    }

    /// <summary>Waits until all members serve linearizable reads and agree on the leader.</summary>
    /// <returns>The index of the leader, and its term.</returns>
    public static async Task<(int Leader, ulong Term)> HealthyAsync(this ProcessCluster cluster)
    {
        (bool[] served, StatusResponse?[] statuses) = ([], []);
        await Deadline.UntilAsync(
            async () =>
            {
                served = await Task.WhenAll(cluster.Members.Select(static member => member.ServesAsync()));
                statuses = await StatusesAsync(cluster.Members);
                return !served.Contains(false)
                    && statuses.All(status => status is { Leader: not 0 } && status.Leader == statuses[0]!.Leader);
            },
            ProcessCluster.Limit,
            () => "a healthy cluster: " + string.Join("; ", cluster.Members.Select(
                (member, i) => $"{member} running {member.IsRunning} serves {served[i]} {statuses[i]}")));
        return (Array.FindIndex(statuses, static one => one!.Header.MemberId == one.Leader), statuses[0]!.RaftTerm);
    }

    /// <summary>
    /// Waits until the cluster is healthy and has finished the background work of its start. Every member then knows
    /// the cluster version and, in a cluster without etcd, the ID of the history.
    /// </summary>
    public static async Task SettledAsync(this ProcessCluster cluster)
    {
        await cluster.HealthyAsync();
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = cluster.RootEndpoints.Tls ?? new() });
        foreach (ServerProcess server in cluster)
        {
            // The version is 3.0.0 until the leader has heard from all members.
            await UntilAsync(server, "/version", static text => !text.Contains("\"etcdcluster\":\"not_decided\"")
                && !text.Contains("\"etcdcluster\":\"3.0.0\""));
            if (cluster.All(static member => member.Target.IsEtcdNet))
                await UntilAsync(server, "/metrics", static text => text.Contains("\netcdnet_server_history_info{"));
        }

        Task UntilAsync(ServerProcess server, string path, Func<string, bool> isSettled) => Deadline.UntilAsync(
            async () => isSettled(await http.GetStringAsync(new Uri(server.ClientUrl, path))),
            ProcessCluster.Limit,
            $"{path} of {server.Name} to show a settled cluster");
    }

    /// <summary>Retries a call on each member in turn until one returns OK. The client does not log in.</summary>
    public static async Task<T> AskAnyAsync<T>(this ProcessCluster cluster, Func<EtcdClient, Task<GrpcReply<T>>> call)
        where T : class
    {
        T? answer = null;
        string last = "";
        int turn = 0;
        await Deadline.UntilAsync(TryAsync, ProcessCluster.Limit, () => $"a response from any member: {last}");
        return answer!;

        async Task<bool> TryAsync()
        {
            ClusterMember member = cluster.Members[turn++ % cluster.Count];
            if (!member.IsRunning)
                return false;
            using var client = new EtcdClient(member.Server.ClientUrl, cluster.RootEndpoints.Tls);
            try
            {
                var reply = await call(client).WaitAsync(TimeSpan.FromSeconds(10));
                last = $"{member}: {reply.Status} {reply.Message}";
                answer = reply.Status == GrpcStatus.OK ? reply.Value : null;
            }
            catch (Exception error) when (CallFailure.IsBroken(error))
            {
                last = $"{member}: {error.Message}";
            }

            return answer is not null;
        }
    }

    private static Task<StatusResponse?[]> StatusesAsync(IEnumerable<ClusterMember> members) =>
        Task.WhenAll(members.Select(static member => member.StatusAsync()));
}
