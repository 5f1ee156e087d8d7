using EtcdNet.Host.Client;
using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands.Admin;

/// <summary>The commands for alarms, compaction, defragmentation, hashes and downgrades.</summary>
internal static class MaintenanceCommands
{
    private const string Alarm = "Maintenance/Alarm";

    private static readonly Flag s_cluster =
        Command.Switch("cluster", "Use the advertised client URL of each member instead of --endpoints.");

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("alarm list", "", "Lists the active alarms.",
            static call => call.ReadAsync<AlarmResponse>(Alarm, new AlarmRequest(), Describe)),
        AdminCall.Define("alarm disarm", "", "Clears all alarms.", DisarmAsync),
        AdminCall.Define("compaction", "REVISION", "Discards the history before a revision.", CompactAsync,
            Command.Switch("physical", "Wait until the member has removed the old revisions.")),
        AdminCall.Define("defrag", "", """
            Releases unused disk space, on one endpoint at a time.
            A large store needs a longer --command-timeout. The command stops at an endpoint that does not respond.
            """, static call => OnEachAsync<DefragmentResponse>(call, "Maintenance/Defragment", new DefragmentRequest(),
                (name, _) => call.PrintLine($"Finished defragmenting etcd member[{name}]")), s_cluster),
        AdminCall.Define("endpoint hashkv", "", "Prints a hash of the key history on each endpoint.", HashAsync,
            s_cluster, Command.Flag("rev", FlagKind.Int, "0", "Last revision to hash; 0 for the current one.")),
        Downgrade("validate", "VERSION", "Checks whether the cluster can be downgraded to a version, such as 3.5."),
        Downgrade("enable", "VERSION", "Lowers the cluster version, so that members of that version can join."),
        Downgrade("cancel", "", "Cancels a downgrade."),
    ];

    private static Command Downgrade(string action, string words, string help) =>
        AdminCall.Define($"downgrade {action}", words, help, call => call.WriteAsync<DowngradeResponse>(
            "Maintenance/Downgrade",
            new DowngradeRequest
            {
                Action = Enum.Parse<DowngradeRequest.Types.DowngradeAction>(action, ignoreCase: true),
                Version = call[0],
            },
            response => [$"Downgrade {action} success, cluster version {response.Version}"]));

    private static IEnumerable<string> Describe(AlarmResponse response) => response.Alarms.Select(static alarm =>
        $"{(alarm.MemberID == 0 ? "" : $"memberID:{alarm.MemberID} ")}alarm:{$"{alarm.Alarm}".ToUpperInvariant()} ");

    private static async Task DisarmAsync(AdminCall call)
    {
        var active = await call.Client.ReadAsync<AlarmResponse>(Alarm, new AlarmRequest()).ConfigureAwait(false);
        var cleared = new AlarmResponse();
        foreach (AlarmMember alarm in active.Alarms)
        {
            var request = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            };
            var response = await call.Client.WriteAsync<AlarmResponse>(Alarm, request).ConfigureAwait(false);
            cleared.Alarms.Add(response.Alarms);
        }
        call.Print(cleared, Describe(cleared));
    }

    private static Task CompactAsync(AdminCall call)
    {
        long revision = KeyArguments.Number(call[0], "REVISION");
        var request = new CompactionRequest { Revision = revision, Physical = call.Flags.Bool("physical") };
        return call.WriteAsync<CompactionResponse>("KV/Compact", request, _ => [$"compacted revision {revision}"]);
    }

    private static async Task HashAsync(AdminCall call)
    {
        var request = new HashKVRequest { Revision = KeyArguments.NotNegative(call.Call, "rev") };
        var rows = new List<string[]>();
        var objects = new List<(string, object?)[]>();
        try
        {
            await OnEachAsync<HashKVResponse>(call, "Maintenance/HashKV", request, (name, response) =>
            {
                rows.Add([name, $"{response.Hash}"]);
                objects.Add([("Endpoint", name), ("HashKV", response)]);
            }).ConfigureAwait(false);
        }
        finally
        {
            if (rows.Count > 0)
                call.Print(objects, call.Table(["ENDPOINT", "HASH"], rows));
        }
    }

    /// <summary>Calls each endpoint in turn, and then throws if any call has failed.</summary>
    private static async Task OnEachAsync<TResponse>(
        AdminCall call, string method, IMessage request, Action<string, TResponse> succeeded)
        where TResponse : IMessage, new()
    {
        var failures = new List<string>();
        foreach ((string name, EtcdUrl url) in await EndpointsAsync(call, failures).ConfigureAwait(false))
        {
            using var client = new ClusterClient(call.Options with { Endpoints = [url] });
            try
            {
                succeeded(name, await client.ReadAsync<TResponse>(method, request).ConfigureAwait(false));
            }
            catch (ClientCallException error)
            {
                failures.Add(error.Message);
                // etcd does not serve while it defragments, and this member may still be doing so.
                if (request is DefragmentRequest && ClientFailure.IsUnavailable(error))
                {
                    failures.Add("Any later endpoints were skipped, because this member may still be blocked.");
                    break;
                }
            }
        }
        if (failures.Count > 0)
            throw new IOException(string.Join('\n', failures));
    }

    private static async Task<List<(string Name, EtcdUrl Url)>> EndpointsAsync(AdminCall call, List<string> failures)
    {
        if (!call.Flags.Bool(s_cluster.Name))
        {
            IReadOnlyList<string> typed = call.Flags.List("endpoints");
            return [.. call.Options.Endpoints.Select(url =>
                (typed.FirstOrDefault(text => url.Text == $"{url.Scheme}://{text}", url.Text), url))];
        }
        // Credentials for a TLS endpoint must not go to a plaintext URL that a member advertises.
        bool needsTls = call.Options.Endpoints.Any(static url => url.IsTls);
        var list = await call.Client.ReadAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())
            .ConfigureAwait(false);
        var endpoints = new List<(string Name, EtcdUrl Url)>();
        foreach (Member member in list.Members.Where(static member => member.ClientURLs.Count > 0))
        {
            // A URL that several members advertise, such as localhost, does not identify any of them.
            if (EtcdUrl.TryParseList(member.ClientURLs, out IReadOnlyList<EtcdUrl> urls) is null
                && urls.FirstOrDefault(url => (url.IsTls || !needsTls)
                    && list.Members.Count(other => other.ClientURLs.Contains(url.Text)) <= 1) is { } usable)
                endpoints.Add((usable.Text, usable));
            else
                failures.Add($"member {member.ID:x} advertises no {(needsTls ? "TLS " : "")}client URL of its own: "
                    + "use --endpoints without --cluster");
        }
        return endpoints;
    }
}
