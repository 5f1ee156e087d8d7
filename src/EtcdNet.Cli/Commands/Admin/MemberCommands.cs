using System.Text.RegularExpressions;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet member</c> and <c>etcdnet move-leader</c>.</summary>
internal static class MemberCommands
{
    private static readonly Flag s_peerUrls =
        Command.Flag("peer-urls", FlagKind.List, "", "Comma-separated peer URLs of the member. Required.");

    private static readonly TimeSpan s_adviceTimeout = TimeSpan.FromSeconds(10);

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("member list", "", "Lists the members.", ListAsync, KeyArguments.Consistency),
        AdminCall.Define("member add", "NAME", """
            Adds a member, and prints the variables to start it with.
            A voter counts toward the quorum at once, even before it runs. Prefer --learner, and promote it later.
            """, AddAsync, s_peerUrls, Command.Switch("learner", "Add a member that does not vote.")),
        MemberArgument.Define("member promote", "Makes a learner that has caught up a voter.",
            static (call, id) => call.WriteAsync(
                EtcdMethods.MemberPromote, new MemberPromoteRequest { ID = id },
                response => [Changed(id, "promoted in", response.Header)])),
        MemberArgument.Define("member update", "Changes the peer URLs of a member.",
            static (call, id) => call.WriteAsync(
                EtcdMethods.MemberUpdate, new MemberUpdateRequest { ID = id, PeerURLs = { PeerUrlsOf(call) } },
                response => [Changed(id, "updated in", response.Header)]), s_peerUrls),
        MemberArgument.Define("member remove", "Removes a member.", RemoveAsync),
        MemberArgument.Define("move-leader", """
            Transfers the leadership to a member.
            --endpoints must include the current leader.
            """, MoveLeaderAsync),
    ];

    private static Task ListAsync(AdminCall call) => call.ReadAsync(
        EtcdMethods.MemberList, new MemberListRequest { Linearizable = call.Flags.Text("consistency") == "l" },
        response => call.Table(
            ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"],
            response.Members.Select(static member => new[]
            {
                $"{member.ID:x}", member.Name.Length > 0 ? "started" : "unstarted", member.Name,
                string.Join(',', member.PeerURLs), string.Join(',', member.ClientURLs),
                member.IsLearner ? "true" : "false",
            })));

    private static async Task AddAsync(AdminCall call)
    {
        var request = new MemberAddRequest { PeerURLs = { PeerUrlsOf(call) }, IsLearner = call.Flags.Bool("learner") };
        try
        {
            await SendAddAsync(call, request).ConfigureAwait(false);
            if (call.Call.Dialect.Advises && !ClientCommand.WantsJson(call.Call))
            {
                NextStep.Write(call.Call.Terminal.ErrorStream, "Start the member with these settings. One that has a "
                    + "configuration file ignores variables, so set initial-cluster and initial-cluster-state there.");
            }
        }
        catch (ClientCallException error)
            when (call.Call.Dialect.Advises && error.Cause?.Status.Detail == EtcdError.TooManyLearners.Message)
        {
            throw new ClientCallException(error.StatusCode, $"{error.Message}\nLearners and replicas count toward "
                + "--max-learners; 'etcdnet status' shows them. Remove one, promote one that is not a replica, or "
                + "restart all members, one at a time, with a higher limit. etcd 3.5 allows only one.");
        }
        catch (ClientCallException error) when (call.Call.Dialect.Advises && error.Cause?.Status.Detail is { } detail
            && (detail == EtcdError.Unhealthy.Message || detail == EtcdError.PeerURLExist.Message))
        {
            string advice = await AdviseOnDisconnectedAsync(call, member =>
                member.PeerURLs.Intersect(request.PeerURLs).Any()
                || (detail == EtcdError.Unhealthy.Message && !member.IsLearner)).ConfigureAwait(false);
            throw new ClientCallException(error.StatusCode, error.Message + advice);
        }
    }

    private static async Task RemoveAsync(AdminCall call, ulong id)
    {
        try
        {
            await call.WriteAsync(EtcdMethods.MemberRemove, new MemberRemoveRequest { ID = id },
                response => [Changed(id, "removed from", response.Header)]).ConfigureAwait(false);
        }
        catch (ClientCallException error)
            when (call.Call.Dialect.Advises && error.Cause?.Status.Detail == EtcdError.Unhealthy.Message)
        {
            string advice = await AdviseOnDisconnectedAsync(call, member => !member.IsLearner && member.ID != id)
                .ConfigureAwait(false);
            if (advice.Length == 0)
                throw;
            // The usual advice is to retry, which does not help while a voter is down.
            throw new ClientCallException(error.StatusCode,
                $"{EtcdError.Unhealthy.Message}. Too few connected voters would remain for a quorum.{advice}");
        }
    }

    /// <summary>Returns the lines that say what to do about some of the disconnected members; possibly none.</summary>
    private static async Task<string> AdviseOnDisconnectedAsync(AdminCall call, Func<Member, bool> isObstacle) =>
        string.Concat(
            from member in await FindDisconnectedAsync(call).ConfigureAwait(false)
            where isObstacle(member)
            let id = $"{member.ID:x}"
            select $"\nMember {(member.Name.Length > 0 ? member.Name : id)} is not connected. Start it, or if it "
                + "is permanently lost, remove it first:\n    "
                + string.Join(' ', ClientCommand.Suggest(call.Call, "member", "remove", id)));

    /// <summary>
    /// Returns the members that an endpoint has no connection to. It returns none if that is unknown, or if the
    /// endpoint reaches no quorum, because then it may be the one that is cut off.
    /// </summary>
    private static async Task<Member[]> FindDisconnectedAsync(AdminCall call)
    {
        using var limit = new CancellationTokenSource(s_adviceTimeout);
        try
        {
            (EtcdUrl endpoint, MemberListResponse list) = await call.Client.RunAsync(async member => (member.Endpoint,
                await member.CallAsync(EtcdMethods.MemberList, new(), limit.Token).ConfigureAwait(false)), limit.Token)
                .ConfigureAwait(false);
            var probe = new HttpProbe();
            await probe.ReadAsync(endpoint, call.Client.LoadTls(), s_adviceTimeout, limit.Token).ConfigureAwait(false);
            string[] connected = probe.Metrics is not { } metrics ? [] :
            [
                .. metrics.All(MetricNames.ServerId).Select(static sample => sample.Label("server_id")),
                .. metrics.All(MetricNames.ActivePeers).Where(static sample => sample.Value > 0)
                    .Select(static sample => sample.Label("Remote")),
            ];
            Member[] others = [.. list.Members.Where(member => !connected.Contains($"{member.ID:x}"))];
            return 2 * others.Count(IsVoter) < list.Members.Count(IsVoter) ? others : [];
        }
        catch (Exception error) when (error is ClientCallException or OperationCanceledException)
        {
            return [];
        }

        static bool IsVoter(Member member) => !member.IsLearner;
    }

    private static Task SendAddAsync(AdminCall call, MemberAddRequest request)
    {
        string name = call[0];
        return call.WriteAsync(EtcdMethods.MemberAdd, request, response =>
        [
            Changed(response.Member.ID, "added to", response.Header),
            "",
            Variable("NAME", [name]),
            Variable("INITIAL_CLUSTER",
                from member in response.Members
                from url in member.PeerURLs
                select $"{(member.ID == response.Member.ID ? name : member.Name)}={url}"),
            Variable("INITIAL_ADVERTISE_PEER_URLS", request.PeerURLs),
            Variable("INITIAL_CLUSTER_STATE", ["existing"]),
        ]);

        // Scripts evaluate these lines, so a name must stay text in a shell.
        static string Variable(string key, IEnumerable<string> items) =>
            $"ETCD_{key}=\"{SpecialInQuotes.Replace(string.Join(',', items), @"\$0")}\"";
    }

    private static async Task MoveLeaderAsync(AdminCall call, ulong id)
    {
        var request = new MoveLeaderRequest { TargetID = id };
        var reasons = new List<string>();
        foreach (EtcdUrl endpoint in call.Options.Endpoints)
        {
            using ClusterClient client = call.Client.Fork(endpoint);
            StatusResponse status;
            try
            {
                status = await client.ReadAsync(EtcdMethods.Status, new StatusRequest())
                    .ConfigureAwait(false);
            }
            catch (ClientCallException error) when (!call.Call.Dialect.WaitsForMembers)
            {
                reasons.Add(error.Message);
                continue;
            }
            if (status.Leader != status.Header.MemberId)
            {
                reasons.Add($"{endpoint}: {(status.Leader == 0 ? "has no leader" : $"follows {status.Leader:x}")}");
                continue;
            }
            await (call with { Client = client }).WriteAsync(EtcdMethods.MoveLeader, request,
                _ => [$"Leadership transferred from {status.Leader:x} to {request.TargetID:x}"]).ConfigureAwait(false);
            return;
        }
        string given = string.Join(' ', call.Flags.List("endpoints"));
        throw call.Call.Failure($"cannot find the leader among --endpoints:\n  {string.Join("\n  ", reasons)}",
            $"no leader endpoint given at [{given}]", ExitException.BadArguments);
    }

    private static string Changed(ulong id, string how, ResponseHeader header) =>
        $"Member {id,16:x} {how} cluster {header.ClusterId,16:x}";

    private static IReadOnlyList<string> PeerUrlsOf(AdminCall call)
    {
        IReadOnlyList<string> urls = call.Flags.List(s_peerUrls.Name);
        if (urls.Count == 0)
            throw call.Call.Wrong("--peer-urls is required", "member peer urls not provided");
        return EtcdUrl.TryParseList(urls, out _) is { } error
            ? throw call.Call.Wrong($"--peer-urls: {error}", error, 1)
            : urls;
    }

    private static Regex SpecialInQuotes => field ??= new("[\"$`\\\\]");
}
