using EtcdNet.Conformance.Observing;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Automatic disarming and promotion on real members, with authentication and leader changes.</summary>
public sealed class AutoRecoveryTests
{
    private const string Blocked = "not clearing alarm NOSPACE";
    private const string DisarmBlocked = "etcdnet_auto_disarm_blocked";
    private const string DisarmWait = "etcdnet_auto_disarm_wait_seconds";
    private const string PromoteBlocked = "etcdnet_auto_promote_blocked";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);
    private static readonly string[] s_common =
        ["--heartbeat-interval=50", "--election-timeout=500", "--bcrypt-cost=4", "--quota-backend-bytes=4194304"];
    private static readonly string[] s_automatic =
    [
        .. s_common, "--etcdnet-auto-promote", "--etcdnet-auto-promote-after=1s",
        "--etcdnet-auto-disarm", "--etcdnet-auto-disarm-after=1s",
    ];

    // Each member has its own token, because a restarted member may not accept an earlier one.
    private readonly Dictionary<string, Dictionary<string, string>> _headers = [];
    private bool _hasAuth;

    [Fact]
    public async Task New_leaders_clear_NOSPACE_and_promote_a_learner()
    {
        await using ProcessCluster group =
            await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet, Flags = s_automatic });
        await EnableAuthAsync(group[0]);
        await FillAsync(group[0]);
        await UntilLoggedAsync(group, Blocked, "--quota-backend-bytes");

        // Deleting and compacting frees the space, but the dead member's space is unknown.
        ServerProcess first = await LeaderAsync(group);
        ulong firstId = (await StatusAsync(first)).Header.MemberId;
        await first.KillAsync();
        ServerProcess survivor = await LeaderAsync(group);
        await FreeSpaceAsync(survivor);
        await UntilLoggedAsync(group, Blocked, "unreachable");
        await UntilBlockedAsync(group, DisarmBlocked, firstId, "unreachable");
        Assert.Equal(1d, (await Scrape.OfAsync(survivor.ClientUrl)).Value(DisarmWait));
        Assert.NotEmpty((await StatusAsync(survivor)).Errors);
        await first.StartAsync();
        foreach (ServerProcess member in group)
            await Deadline.UntilAsync(async () => (await StatusAsync(member)).Errors.Count == 0, s_limit);
        await CallAsync<PutResponse>(first, "KV/Put", new PutRequest { Key = Key("after") });
        // The backoff doubles the wait after each disarm.
        await UntilScrapedAsync(survivor, static scrape => scrape.Value(DisarmWait) == 2, "the doubled wait");

        ServerPlace place = await AddLearnerAsync(group);
        await UntilLoggedAsync(group, "not promoting learner", "it has not started");
        var list = await CallAsync<MemberListResponse>(first, "Cluster/MemberList", new MemberListRequest());
        ulong learnerId = list.Members.Single(static member => member.IsLearner).ID;
        await UntilBlockedAsync(group, PromoteBlocked, learnerId, "unstarted");
        ServerProcess second = await LeaderAsync(group);
        await MoveLeaderAsync(group, group.First(member => member != second));
        await using ServerProcess learner = await JoinAsync(group, ServerTarget.EtcdNet, place, s_automatic);
        await UntilScrapedAsync(learner, static scrape => scrape.Sum("etcd_server_is_learner") == 0, "the promotion");
        await UntilLoggedAsync(group, "promoted learner", "automatically");
        Scrape[] scrapes = await Task.WhenAll(group.Select(static member => Scrape.OfAsync(member.ClientUrl)));
        Assert.Equal(1d, scrapes.Sum(static scrape => scrape.Sum("etcdnet_auto_disarms_total")));
        Assert.Equal(1d, scrapes.Sum(static scrape => scrape.Sum("etcdnet_auto_promotions_total")));
        Assert.Equal(1d, scrapes.Sum(static scrape => scrape.Sum("etcd_server_learner_promote_successes")));
        Assert.All(scrapes, static scrape => Assert.Equal(1d, scrape.Value("etcdnet_auto_promote_wait_seconds")));
        foreach (ServerProcess member in group)
        {
            await UntilScrapedAsync(
                member, static scrape => scrape.Sum(DisarmBlocked) + scrape.Sum(PromoteBlocked) == 0, "no blockers");
        }
    }

    [Fact]
    public async Task An_etcd_learner_is_promoted_and_etcd_members_block_the_disarm()
    {
        await using ProcessCluster group = await ProcessCluster.StartAsync(new()
        {
            Targets = [ServerTarget.Oracle, ServerTarget.EtcdNet, ServerTarget.EtcdNet],
            Configure = static member => member.Flags.AddRange(member.Target.IsEtcdNet ? s_automatic : s_common),
        });
        await MoveLeaderAsync(group, group[1]);
        ServerPlace added = await AddLearnerAsync(group);
        await using ServerProcess learner = await JoinAsync(group, ServerTarget.Oracle, added, s_common);

        await UntilLedByAsync(async () => !(await StatusAsync(learner)).IsLearner);
        await Deadline.UntilAsync(async () =>
        {
            var list = await CallAsync<MemberListResponse>(group[0], "Cluster/MemberList", new MemberListRequest());
            return list.Members.Count(static member => !member.IsLearner) == 4;
        }, s_limit);

        await FillAsync(group[1]);
        await UntilLedByAsync(() => Task.FromResult(HasLogged(group, Blocked, "its free space is unknown")));

        // An etcd member may win an election on a busy machine.
        Task UntilLedByAsync(Func<Task<bool>> condition) => Deadline.UntilAsync(async () =>
        {
            await MoveLeaderAsync([.. group, learner], group[1]);
            return await condition();
        }, s_limit);
    }

    private static ByteString Key(string text) => ByteString.CopyFromUtf8(text);

    private static bool HasLogged(ProcessCluster group, string message, string reason) => group
        .SelectMany(static member => member.Log.Split('\n'))
        .Any(line => line.Contains(message, StringComparison.Ordinal)
            && line.Contains(reason, StringComparison.Ordinal));

    private static Task UntilLoggedAsync(ProcessCluster group, string message, string reason) =>
        Deadline.UntilAsync(() => Task.FromResult(HasLogged(group, message, reason)), s_limit, $"{message}: {reason}");

    private static Task UntilScrapedAsync(ServerProcess member, Func<Scrape, bool> condition, string description) =>
        Deadline.UntilAsync(async () => condition(await Scrape.OfAsync(member.ClientUrl)), s_limit, description);

    private static async Task<ServerProcess> JoinAsync(
        ProcessCluster group, ServerTarget target, ServerPlace place, string[] flags)
    {
        string cluster = string.Join(',', group.Select(static member => $"{member.Name}={member.PeerUrl}"));
        var learner = ServerProcess.Create(
            target, place with { InitialCluster = $"{cluster},{place.Name}={place.PeerUrl}" }, null,
            [.. flags, "--initial-cluster-state=existing"]);
        try
        {
            await learner.StartAsync();
            return learner;
        }
        catch
        {
            await learner.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until the leader's metric reports a member as a blocker.</summary>
    private Task UntilBlockedAsync(ProcessCluster group, string metric, ulong member, string reason)
    {
        string series = $$"""{{metric}}{member="{{member:x}}",reason="{{reason}}"}""";
        return Deadline.UntilAsync(
            async () => (await Scrape.OfAsync((await LeaderAsync(group)).ClientUrl)).Value(series) == 1,
            s_limit, series);
    }

    private async Task<ServerPlace> AddLearnerAsync(ProcessCluster group)
    {
        ServerPlace place = ServerPlace.OnLoopback("learner");
        var request = new MemberAddRequest { PeerURLs = { place.PeerUrl }, IsLearner = true };
        await CallAsync<MemberAddResponse>(await LeaderAsync(group), "Cluster/MemberAdd", request, "already exists");
        // The learner may ask any member for the member list.
        foreach (ServerProcess member in group)
        {
            await Deadline.UntilAsync(async () => (await CallAsync<MemberListResponse>(
                member, "Cluster/MemberList", new MemberListRequest())).Members.Count == 4, s_limit);
        }
        return place;
    }

    private async Task EnableAuthAsync(ServerProcess server)
    {
        await CallAsync<AuthUserAddResponse>(
            server, "Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" }, "already exists");
        await CallAsync<AuthUserGrantRoleResponse>(
            server, "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await CallAsync<AuthEnableResponse>(server, "Auth/AuthEnable", new AuthEnableRequest(), "user name is empty");
        _hasAuth = true;
    }

    private async Task FillAsync(ServerProcess server)
    {
        var put = new PutRequest { Key = Key("big"), Value = ByteString.CopyFrom(new byte[128 << 10]) };
        await Deadline.UntilAsync(async () =>
            (await CallAsync<PutResponse>(server, "KV/Put", put, "database space exceeded")).Header is null, s_limit);
        // Only a rejected write raises the alarm, and the proposal can be lost in an election.
        await Deadline.UntilAsync(async () =>
        {
            await CallAsync<PutResponse>(server, "KV/Put", put, "database space exceeded");
            return (await StatusAsync(server)).Errors.Any(
                static error => error.Contains("NOSPACE", StringComparison.Ordinal));
        }, s_limit);
    }

    private async Task FreeSpaceAsync(ServerProcess server)
    {
        var deleted = await CallAsync<DeleteRangeResponse>(
            server, "KV/DeleteRange", new DeleteRangeRequest { Key = Key("big") });
        var compaction = new CompactionRequest { Revision = deleted.Header.Revision, Physical = true };
        await CallAsync<CompactionResponse>(server, "KV/Compact", compaction, "has been compacted");
    }

    private Task MoveLeaderAsync(IReadOnlyList<ServerProcess> members, ServerProcess target) =>
        Deadline.UntilAsync(async () =>
        {
            ServerProcess leader = await LeaderAsync(members);
            if (leader == target)
                return true;
            var request = new MoveLeaderRequest { TargetID = (await StatusAsync(target)).Header.MemberId };
            await TryCallAsync<MoveLeaderResponse>(leader, "Maintenance/MoveLeader", request);
            return false;
        }, s_limit);

    private async Task<ServerProcess> LeaderAsync(IReadOnlyList<ServerProcess> members)
    {
        ServerProcess? leader = null;
        await Deadline.UntilAsync(async () =>
        {
            foreach (ServerProcess member in members.Where(static each => each.IsRunning))
            {
                StatusResponse status = await StatusAsync(member);
                if (status.Leader == status.Header.MemberId)
                    leader = member;
            }
            return leader is not null;
        }, s_limit);
        return leader!;
    }

    private Task<StatusResponse> StatusAsync(ServerProcess server) =>
        CallAsync<StatusResponse>(server, "Maintenance/Status", new StatusRequest());

    /// <summary>Retries until the call succeeds. The accepted error yields an empty response.</summary>
    private async Task<T> CallAsync<T>(ServerProcess server, string method, IMessage request, string? accepted = null)
        where T : class, IMessage<T>, new()
    {
        var response = new T();
        await Deadline.UntilAsync(async () =>
        {
            GrpcReply<T> reply = await TryCallAsync<T>(server, method, request);
            response = reply.Value ?? response;
            return reply.Status == GrpcStatus.OK
                || (accepted is not null && reply.Message.Contains(accepted, StringComparison.Ordinal));
        }, s_limit, method);
        return response;
    }

    private async Task<GrpcReply<T>> TryCallAsync<T>(ServerProcess server, string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        using var client = new GrpcTestClient(server.ClientUrl);
        if (_hasAuth && !_headers.ContainsKey(server.Name))
        {
            var login = await client.CallAsync<AuthenticateResponse>(
                "/etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = "root", Password = "secret" });
            if (login.Value is { } session)
                _headers[server.Name] = new() { ["token"] = session.Token };
        }
        GrpcReply<T> reply = await client.CallRawAsync<T>(
            $"/etcdserverpb.{method}", GrpcFrames.Encode(request), _headers.GetValueOrDefault(server.Name));
        if (reply.Status == GrpcStatus.Unauthenticated)
            _headers.Remove(server.Name);
        return reply;
    }
}
