using System.Diagnostics;
using EtcdNet.AspNetCore.Client;
using EtcdNet.AspNetCore.Common;
using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>The commands that call every endpoint: <c>etcdnet endpoint</c> and <c>etcdnet defrag</c>.</summary>
internal sealed class EndpointCommands(AdminCall call)
{
    private static readonly Flag s_cluster =
        Command.Switch("cluster", "Use the advertised client URL of each member instead of --endpoints.");

    private readonly bool _isLink = call.Call.IsLink;
    private readonly List<string> _failures = [];
    private readonly List<string[]> _rows = [];
    private readonly List<Field[]> _objects = [];

    public static IReadOnlyList<Command> All { get; } =
    [
        Define("endpoint health", """
            Checks that each endpoint serves a linearizable read and that there is no alarm.
            Unlike 'etcdnet health', it reports a learner as unhealthy unless it is a replica, and needs a user if
            authentication is enabled.
            """, static command => command.HealthAsync()),
        Define("endpoint status", "Prints the version, size and Raft state of each endpoint.",
            static command => command.StatusAsync()),
        Define("endpoint hashkv", "Prints a hash of the key history on each endpoint.",
            static command => command.HashAsync(),
            Command.Flag("rev", FlagKind.Int, "0", "Last revision to hash; 0 for the current one.")),
        Define("defrag", """
            Releases unused disk space, on one endpoint at a time.
            A large store needs a longer --command-timeout. The command stops at an endpoint that does not respond.
            """, static command => command.DefragmentAsync()),
    ];

    private static Command Define(string name, string help, Func<EndpointCommands, Task> run, params Flag[] own) =>
        AdminCall.Define(name, "", help, async call =>
        {
            var command = new EndpointCommands(call);
            await run(command).ConfigureAwait(false);
            if (command._failures.Count > 0)
                throw new IOException(call.Call.IsLink ? command._failures[^1] : string.Join('\n', command._failures));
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
            _objects.Add(error is null ? fields[..^1] : fields);
            _rows.Add([name, Text(error is null), took, error ?? ""]);
            if (isSimple && error is null)
                call.PrintLine($"{name} is healthy: successfully committed proposal: took = {took}");
            else if (isSimple)
                call.Call.Terminal.ErrorStream.WriteLine($"{name} is unhealthy: failed to commit proposal: {error}");
        }
        if (!isSimple)
            Print("ENDPOINT", "HEALTH", "TOOK", "ERROR");
        if (results.Any(static result => result.Error is not null))
            _failures.Add("unhealthy cluster");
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
            string text = Describe(error);
            return (name, error.IsLogin ? "" : Took(),
                clock.IsRunning || !_isLink ? text : "Unable to fetch the alarm list");
        }

        string Took() => GoValue.FormatDuration(clock.Elapsed);
    }

    private async Task StatusAsync()
    {
        await OnEachAsync(static name => $"get the status of endpoint {name}", async (name, client) =>
        {
            StatusResponse status = await client.ReadAsync(EtcdMethods.Status, new()).ConfigureAwait(false);
            // etcdctl 3.5 does not know these fields.
            if (_isLink)
                (status.StorageVersion, status.DbSizeQuota, status.DowngradeInfo) = ("", 0, null);
            _objects.Add([("Endpoint", name), ("Status", status)]);
            _rows.Add(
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
            if (_isLink)
                hash.HashRevision = 0;
            _rows.Add([name, $"{hash.Hash}"]);
            _objects.Add([("Endpoint", name), ("HashKV", hash)]);
        }).ConfigureAwait(false);
        Print("ENDPOINT", "HASH");
    }

    private Task DefragmentAsync() => OnEachAsync(name => $"defragment etcd member[{name}]", async (name, client) =>
    {
        await client.ReadAsync(EtcdMethods.Defragment, new()).ConfigureAwait(false);
        call.PrintLine($"Finished defragmenting etcd member[{name}]");
    });

    private void Print(params string[] titles)
    {
        if (_rows.Count > 0 || _isLink)
            call.Print(_objects, call.Table(titles, _rows));
    }

    /// <summary>Calls each endpoint in turn, and records the failures.</summary>
    private async Task OnEachAsync(Func<string, string> action, Func<string, ClusterClient, Task> run)
    {
        // etcdctl logs in first, and has a separate exit code for that.
        if (_isLink && call.Options.LogsIn)
            await call.Client.RunAsync(Task.FromResult).ConfigureAwait(false);
        foreach ((string name, EtcdUrl url) in await EndpointsAsync().ConfigureAwait(false))
        {
            using ClusterClient client = call.Client.Fork(url);
            try
            {
                await run(name, client).ConfigureAwait(false);
            }
            catch (ClientCallException error) when (_isLink)
            {
                string text = Describe(error);
                call.Call.Terminal.ErrorStream.WriteLine($"Failed to {action(name)} ({text})");
                _failures.Add(call.Call.Name == "endpoint hashkv" ? text : "");
            }
            catch (ClientCallException error)
            {
                _failures.Add(error.Message);
                // etcd does not serve while it defragments, and this member may still be doing so.
                if (call.Call.Name == "defrag" && ClientFailure.IsUnavailable(error))
                {
                    _failures.Add("Any later endpoints were skipped, because this member may still be blocked.");
                    break;
                }
            }
        }
    }

    private string Describe(ClientCallException error)
    {
        if (!_isLink)
            return error.Message;
        ToolLink.LogCause(call.Call.Terminal, error);
        return EtcdctlErrors.TextOf(error);
    }

    private async Task<List<(string Name, EtcdUrl Url)>> EndpointsAsync()
    {
        if (!call.Flags.Bool(s_cluster.Name))
            return call.NamedEndpoints();
        // Credentials for a TLS endpoint must not go to a plaintext URL that a member advertises.
        bool needsTls = call.Options.Endpoints.Any(static url => url.IsTls) && (!_isLink || call.Options.LogsIn);
        MemberListResponse list = await ListMembersAsync().ConfigureAwait(false);
        var endpoints = new List<(string Name, EtcdUrl Url)>();
        foreach (Member member in list.Members.Where(static member => member.ClientURLs.Count > 0))
        {
            // A URL that several members advertise, such as localhost, does not identify any of them.
            EtcdUrl[] usable = EtcdUrl.TryParseList(member.ClientURLs, out IReadOnlyList<EtcdUrl> urls) is not null
                ? []
                : [.. urls.Where(url => (url.IsTls || !needsTls)
                    && (_isLink || list.Members.Count(other => other.ClientURLs.Contains(url.Text)) <= 1))];
            endpoints.AddRange(usable.Take(_isLink ? usable.Length : 1).Select(static url => (url.Text, url)));
            if (usable.Length == 0)
            {
                _failures.Add($"member {member.ID:x} advertises no {(needsTls ? "TLS " : "")}client URL of its own: "
                    + "use --endpoints without --cluster");
            }
        }
        return endpoints.Count + _failures.Count > 0 ? endpoints : throw new IOException("no member has started yet");
    }

    private async Task<MemberListResponse> ListMembersAsync()
    {
        try
        {
            return await call.Client.ReadAsync(EtcdMethods.MemberList, new() { Linearizable = _isLink })
                .ConfigureAwait(false);
        }
        catch (ClientCallException error) when (_isLink)
        {
            throw new IOException(
                (error.IsLogin ? "" : "failed to fetch endpoints from etcd cluster member list: ") + Describe(error));
        }
    }
}
