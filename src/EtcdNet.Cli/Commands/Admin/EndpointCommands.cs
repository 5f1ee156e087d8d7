using System.Diagnostics;
using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>The commands that call every endpoint: <c>etcdnet endpoint</c> and <c>etcdnet defrag</c>.</summary>
internal class EndpointCommands(AdminCall call)
{
    private static readonly Flag s_cluster =
        Command.Switch("cluster", "Use the advertised client URL of each member instead of --endpoints.");

    public static IReadOnlyList<Command> All { get; } = CommandsOf(static call => new EndpointCommands(call));

    protected AdminCall Admin => call;

    protected List<string> Failures { get; } = [];

    protected List<string[]> Rows { get; } = [];

    protected List<Field[]> Objects { get; } = [];

    protected static Command[] CommandsOf(Func<AdminCall, EndpointCommands> create) =>
    [
        Define(create, "endpoint health", """
            Checks that each endpoint serves a linearizable read and that there is no alarm.
            Unlike 'etcdnet health', it reports a learner as unhealthy unless it is a replica, and needs a user if
            authentication is enabled.
            """, static command => command.HealthAsync()),
        Define(create, "endpoint status", "Prints the version, size and Raft state of each endpoint.",
            static command => command.StatusAsync()),
        Define(create, "endpoint hashkv", "Prints a hash of the key history on each endpoint.",
            static command => command.HashAsync(),
            Command.Flag("rev", FlagKind.Int, "0", "Last revision to hash; 0 for the current one.")),
        Define(create, "defrag", """
            Releases unused disk space, on one endpoint at a time.
            A large store needs a longer --command-timeout. The command stops at an endpoint that does not respond.
            """, static command => command.DefragmentAsync()),
    ];

    private static Command Define(Func<AdminCall, EndpointCommands> create,
        string name, string help, Func<EndpointCommands, Task> run, params Flag[] own) =>
        AdminCall.Define(name, "", help, async call =>
        {
            EndpointCommands command = create(call);
            await run(command).ConfigureAwait(false);
            if (command.Failures is [.., var last])
                throw call.Call.Failure(string.Join('\n', command.Failures), last);
        }, [s_cluster, .. own]);

    private static string Text(bool value) => value ? "true" : "false";

    private async Task HealthAsync()
    {
        var results = await Task.WhenAll((await EndpointsAsync().ConfigureAwait(false))
            .Select(each => CheckAsync(each.Name, each.Url))).ConfigureAwait(false);
        bool isSimple = call.Flags.Text("write-out") == "simple";
        foreach ((string name, string took, string? error) in results)
        {
            Field[] fields = [("endpoint", name), ("health", error is null), ("took", took), ("error", error)];
            Objects.Add(error is null ? fields[..^1] : fields);
            Rows.Add([name, Text(error is null), took, error ?? ""]);
            if (isSimple && error is null)
                call.PrintLine($"{name} is healthy: successfully committed proposal: took = {took}");
            else if (isSimple)
                call.Call.Terminal.ErrorStream.WriteLine($"{name} is unhealthy: failed to commit proposal: {error}");
        }
        if (!isSimple)
            Print("ENDPOINT", "HEALTH", "TOOK", "ERROR");
        if (results.Any(static result => result.Error is not null))
            Failures.Add("unhealthy cluster");
    }

    private async Task<(string Name, string Took, string? Error)> CheckAsync(string name, EtcdUrl url)
    {
        using ClusterClient client = call.Client.Fork(url);
        var clock = Stopwatch.StartNew();
        try
        {
            await AdminCall.FailsWithAsync(
                client.ReadAsync(EtcdMethods.Range, new() { Key = ByteString.CopyFromUtf8("health"), KeysOnly = true }),
                EtcdError.PermissionDenied).ConfigureAwait(false);
            clock.Stop();
            AlarmResponse active = await client.ReadAsync(EtcdMethods.Alarm, new()).ConfigureAwait(false);
            string alarms = string.Concat(active.Alarms.Select(static each => $"{each.Alarm} ".ToUpperInvariant()));
            return (name, Took(), alarms.Length > 0 ? $"Active Alarm(s): {alarms}" : null);
        }
        catch (ClientCallException error)
        {
            return (name, error.IsLogin ? "" : Took(), DescribeHealth(error, hasRead: !clock.IsRunning));
        }

        string Took() => GoValue.FormatDuration(clock.Elapsed);
    }

    protected virtual string DescribeHealth(ClientCallException error, bool hasRead) => error.Message;

    private async Task StatusAsync()
    {
        await OnEachAsync(static name => $"get the status of endpoint {name}", async (name, client) =>
        {
            StatusResponse status = await client.ReadAsync(EtcdMethods.Status, new()).ConfigureAwait(false);
            Objects.Add([("Endpoint", name), ("Status", status)]);
            Rows.Add(
            [
                name, $"{status.Header.MemberId:x}", status.Version, ByteSize.Text(status.DbSize),
                Text(status.Leader == status.Header.MemberId), Text(status.IsLearner), $"{status.RaftTerm}",
                $"{status.RaftIndex}", $"{status.RaftAppliedIndex}", string.Join(", ", status.Errors),
            ]);
        }).ConfigureAwait(false);
        Print("ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "IS LEARNER", "RAFT TERM", "RAFT INDEX",
            "RAFT APPLIED INDEX", "ERRORS");
    }

    private async Task HashAsync()
    {
        var request = new HashKVRequest { Revision = KeyArguments.NotNegative(call.Call, "rev") };
        await OnEachAsync(static name => $"get the hash of endpoint {name}", async (name, client) =>
        {
            HashKVResponse hash = await client.ReadAsync(EtcdMethods.HashKV, request).ConfigureAwait(false);
            Rows.Add([name, $"{hash.Hash}"]);
            Objects.Add([("Endpoint", name), ("HashKV", hash)]);
        }).ConfigureAwait(false);
        Print("ENDPOINT", "HASH");
    }

    private Task DefragmentAsync() => OnEachAsync(name => $"defragment etcd member[{name}]", async (name, client) =>
    {
        await client.ReadAsync(EtcdMethods.Defragment, new()).ConfigureAwait(false);
        call.PrintLine($"Finished defragmenting etcd member[{name}]");
    });

    protected virtual void Print(params string[] titles)
    {
        if (Rows.Count > 0)
            call.Print(Objects, call.Table(titles, Rows));
    }

    /// <summary>Calls each endpoint in turn, and records the failures.</summary>
    protected virtual async Task OnEachAsync(Func<string, string> action, Func<string, ClusterClient, Task> run)
    {
        foreach ((string name, EtcdUrl url) in await EndpointsAsync().ConfigureAwait(false))
        {
            using ClusterClient client = call.Client.Fork(url);
            try
            {
                await run(name, client).ConfigureAwait(false);
            }
            catch (ClientCallException error)
            {
                if (!ContinuesAfter(error, action(name)))
                    break;
            }
        }
    }

    /// <summary>Records the failure of an endpoint, and returns whether to call the next one.</summary>
    protected virtual bool ContinuesAfter(ClientCallException error, string action)
    {
        Failures.Add(error.Message);
        // etcd does not serve while it defragments, and this member may still be doing so.
        if (call.Call.Name != "defrag" || !CallErrors.IsUnavailable(error))
            return true;
        Failures.Add("Any later endpoints were skipped, because this member may still be blocked.");
        return false;
    }

    private async Task<List<(string Name, EtcdUrl Url)>> EndpointsAsync()
    {
        if (!call.Flags.Bool(s_cluster.Name))
            return call.NamedEndpoints();
        // Credentials for a TLS endpoint must not go to a plaintext URL that a member advertises.
        bool needsTls = call.Options.Endpoints.Any(static url => url.IsTls)
            && (call.Call.Dialect.HasSafeguards || call.Options.LogsIn);
        MemberListResponse list = await ListMembersAsync().ConfigureAwait(false);
        var endpoints = new List<(string Name, EtcdUrl Url)>();
        foreach (Member member in list.Members.Where(static member => member.ClientURLs.Count > 0))
        {
            EtcdUrl[] usable = EtcdUrl.TryParseList(member.ClientURLs, out IReadOnlyList<EtcdUrl> urls) is not null
                ? []
                : [.. Choose(urls.Where(url => url.IsTls || !needsTls), list)];
            endpoints.AddRange(usable.Select(static url => (url.Text, url)));
            if (usable.Length == 0)
            {
                Failures.Add($"member {member.ID:x} advertises no {(needsTls ? "TLS " : "")}client URL of its own: "
                    + "use --endpoints without --cluster");
            }
        }
        return endpoints.Count + Failures.Count > 0 ? endpoints : throw new IOException("no member has started yet");
    }

    /// <summary>Selects a member's URL. One that several advertise, such as localhost, identifies none.</summary>
    protected virtual IEnumerable<EtcdUrl> Choose(IEnumerable<EtcdUrl> urls, MemberListResponse list) =>
        urls.Where(url => list.Members.Count(other => other.ClientURLs.Contains(url.Text)) <= 1).Take(1);

    protected virtual async Task<MemberListResponse> ListMembersAsync() =>
        GrpcProxy.RequireMembers(await call.Client.ReadAsync(EtcdMethods.MemberList, new()).ConfigureAwait(false));
}
