using System.Diagnostics;
using System.Net.Security;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Shrinks a cluster. Each step checks all members again and makes at most one change, so a change with an unknown
/// outcome needs no special handling.
/// </summary>
internal sealed class ScaleDown(ClientOptions options, int size, Action<string> report)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_reasonTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_rejoinTime = TimeSpan.FromSeconds(10);

    private readonly SslClientAuthenticationOptions _tls = ClientTls.Load(options);
    private readonly List<Contact> _contacts = [];
    private readonly HashSet<ulong> _learners = [];

    // A new leader does not know which stopped learners are replicas, so they are remembered across steps.
    private readonly HashSet<ulong> _replicas = [];
    private List<EtcdUrl> _advertised = [];
    private Metadata _token = [];
    private ulong? _clusterId;

    /// <summary>Returns the names of the remaining members.</summary>
    /// <exception cref="RpcException">The cluster has not reached the size.</exception>
    public async Task<string> RunAsync(TimeSpan timeout)
    {
        long started = Stopwatch.GetTimestamp();
        string? obstacle = null;
        do
        {
            try
            {
                if (await StepAsync().ConfigureAwait(false) is { } names)
                    return names;
                obstacle = null;
            }
            catch (RpcException error) when (!IsPermanent(error))
            {
                string text = ClientFailure.Explain(error, null, options);
                if (text != obstacle)
                    report($"Waiting: {text}");
                obstacle = text;
                await Task.Delay(s_retryDelay).ConfigureAwait(false);
            }
            finally
            {
                _contacts.ForEach(static contact => contact.Connection.Dispose());
                _contacts.Clear();
            }
        }
        while (Stopwatch.GetElapsedTime(started) < timeout);
        throw ScaleDownPlan.NotYet($"not finished within {GoValue.FormatDuration(timeout)} (--wait-timeout), so do not "
            + $"stop any member: {obstacle ?? "repeat the command"}");
    }

    private static bool IsPermanent(RpcException? error) =>
        error?.StatusCode is StatusCode.InvalidArgument or StatusCode.PermissionDenied;

    private async Task<string?> StepAsync()
    {
        IReadOnlyList<Member> members = await SurveyAsync().ConfigureAwait(false);
        _learners.UnionWith(members.Where(static member => member.IsLearner).Select(static member => member.ID));
        await FindReplicasAsync(members).ConfigureAwait(false);
        Member[] scaled = [.. members.Where(member => !IsReplica(member))];
        List<Member> staying = ScaleDownPlan.Staying(scaled, size);
        if (ScaleDownPlan.Next(scaled, staying, member => ProblemOf(member, members)) is not { } next)
        {
            return string.Join(", ", staying.Select(static member => member.Name)
                .Concat(members.Where(IsReplica).Select(static replica => $"the replica {replica.Name}")));
        }
        ulong leaderId = ContactOf(staying[0].ID)!.Status!.Leader;
        ClientConnection leader = ContactOf(leaderId)?.Connection ?? throw NoLeader(leaderId);
        if (!staying.Exists(member => member.ID == leaderId))
        {
            await leader.CallAsync(
                EtcdMethods.MoveLeader, new() { TargetID = staying[0].ID }, default).ConfigureAwait(false);
            report($"Moved the leadership to {staying[0].Name}.");
            return null;
        }
        // With --etcdnet-join, a removed voter stays out, but a removed learner joins again if it runs. So does a
        // member that has not learned of its promotion.
        bool mayRejoin = _learners.Contains(next.ID) && await UsesJoinAsync(leader.Endpoint).ConfigureAwait(false);
        if (mayRejoin && next.IsLearner && ContactOf(next.ID) is not null)
            throw ScaleDownPlan.NotYet($"the learner {next.Name} would join again; stop it, or wait until it votes");
        try
        {
            await leader.CallAsync(
                EtcdMethods.MemberRemove, new() { ID = next.ID }, default).ConfigureAwait(false);
            report($"Removed {(next.Name.Length > 0 ? next.Name : "an unstarted member")} ({next.ID:x}).");
        }
        finally
        {
            if (mayRejoin)
                await Task.Delay(s_rejoinTime).ConfigureAwait(false);
        }
        return null;
    }

    /// <summary>Contacts all members, and returns a linearizable member list.</summary>
    private async Task<IReadOnlyList<Member>> SurveyAsync()
    {
        // The given endpoints may have been removed by now.
        await ContactAsync(options.Endpoints.Concat(_advertised)).ConfigureAwait(false);
        _clusterId ??= _contacts.Find(static contact => contact.List is not null)?.ClusterId;
        if (_contacts.Find(each => each.List is not null && each.ClusterId == _clusterId)?.List is not { } list)
        {
            throw _contacts.Find(static contact => IsPermanent(contact.Error))?.Error
                ?? ScaleDownPlan.NotYet($"cannot list the members: {string.Join("; ", _contacts.Select(Describe))}");
        }
        if (_contacts.Exists(contact => IsGiven(contact.Connection) && contact.ClusterId is { } id && id != _clusterId))
            throw ScaleDownPlan.Invalid("the endpoints belong to different clusters");
        bool needsTls = _token.Count > 0 && options.Endpoints.Any(static url => url.IsTls);
        _advertised =
        [
            .. list.Members.Where(member => !IsReplica(member)).SelectMany(static member => member.ClientURLs)
                .SelectMany(static text => EtcdUrl.TryParseList([text], out var urls) is null ? urls : [])
                .Where(url => EndpointAddress.Of(url) is not null && (!url.IsUnix || url.HasUsablePath)
                    && (url.IsTls || !needsTls)),
        ];
        await ContactAsync(_advertised).ConfigureAwait(false);
        return list.Members;
    }

    private bool IsReplica(Member member) => member.IsLearner && _replicas.Contains(member.ID);

    /// <summary>Notes the learners that serve a linearizable list, or that the leader last saw as replicas.</summary>
    private async Task FindReplicasAsync(IReadOnlyList<Member> members)
    {
        Member[] learners = [.. members.Where(member => member.IsLearner && !IsReplica(member))];
        if (learners.Length == 0)
            return;
        ulong leaderId = _contacts.Find(each => each.List is not null && each.ClusterId == _clusterId)!.Status!.Leader;
        Contact leader = ContactOf(leaderId) ?? throw NoLeader(leaderId);
        MetricSet? metrics = await MetricsAsync(leader.Connection.Endpoint).ConfigureAwait(false);
        _replicas.UnionWith(learners.Select(static learner => learner.ID).Where(id =>
            ContactOf(id) is { List: not null, Status.IsLearner: true }
            || metrics?.Value(MetricNames.Replica, "member", $"{id:x}") > 0));
    }

    private static ClientCallException NoLeader(ulong id) =>
        ScaleDownPlan.NotYet($"the leader {id:x} does not respond; add its URL to --endpoints");

    private async Task ContactAsync(IEnumerable<EtcdUrl> urls) => _contacts.AddRange(await Task.WhenAll(
        urls.Except(_contacts.Select(static contact => contact.Connection.Endpoint)).Select(CheckAsync))
        .ConfigureAwait(false));

    private async Task<Contact> CheckAsync(EtcdUrl url)
    {
        var connection = new ClientConnection(url, new CommandSettings(options), _tls);
        StatusResponse? status = null;
        try
        {
            // Only the given endpoints see the password. The token is valid on all members.
            if (IsGiven(connection))
                await connection.AuthenticateAsync(CancellationToken.None).ConfigureAwait(false);
            if (connection.Headers.Count > 0)
                _token = connection.Headers;
            else
                connection.Headers = _token;
            status = await connection.CallAsync(EtcdMethods.Status, new(), default)
                .ConfigureAwait(false);
            MemberListResponse list = await connection.CallAsync(
                EtcdMethods.MemberList, new() { Linearizable = true }, default).ConfigureAwait(false);
            return GrpcProxy.Made(list)
                ? new Contact(connection, null, null, ScaleDownPlan.Invalid(GrpcProxy.Error().Message))
                : new Contact(connection, status, list, null);
        }
        catch (RpcException error)
        {
            using var limit = new CancellationTokenSource(s_reasonTimeout);
            string? wait = await HttpProbe.ReadWaitAsync(error, url, _tls, limit.Token).ConfigureAwait(false);
            return new Contact(connection, status, null, wait is null ? error : ScaleDownPlan.NotYet(wait));
        }
    }

    /// <summary>Returns null if the member itself confirmed the list with a quorum, and reports no error.</summary>
    private string? ProblemOf(Member member, IReadOnlyList<Member> members) => ContactOf(member.ID) switch
    {
        null => _contacts.Find(contact => member.ClientURLs.Contains(contact.Connection.Endpoint.Text)) is { } tried
            ? Describe(tried)
            : "it has no usable client URL; add one to --endpoints",
        { Status.Errors: { Count: > 0 } errors } => string.Join(", ", errors),
        { List: { } list } when list.Header?.MemberId == member.ID =>
            list.Members.SequenceEqual(members) ? null : "its member list is changing",
        var failed => Describe(failed),
    };

    private Contact? ContactOf(ulong id) => _contacts
        .Where(contact => contact.ClusterId == _clusterId && contact.Status?.Header?.MemberId == id)
        .OrderBy(contact => contact.List?.Header?.MemberId != id).FirstOrDefault();

    private bool IsGiven(ClientConnection connection) => options.Endpoints.Contains(connection.Endpoint);

    private string Describe(Contact contact) => contact.Error is { } error
        ? ClientFailure.Describe(error, contact.Connection.Endpoint, options)
        : $"{contact.Connection.Endpoint} leads to a different member";

    /// <summary>Whether a member has <c>--etcdnet-join</c>. Without its metrics, it is safer to assume so.</summary>
    private async Task<bool> UsesJoinAsync(EtcdUrl url) =>
        await MetricsAsync(url).ConfigureAwait(false) is not { } metrics || metrics.Value(MetricNames.JoinEnabled) > 0;

    private async Task<MetricSet?> MetricsAsync(EtcdUrl url)
    {
        using var probe = new EndpointProbe(url, options);
        await probe.ObserveAsync().ConfigureAwait(false);
        return probe.Report(new Member()).Metrics;
    }

    private sealed record Contact(
        ClientConnection Connection, StatusResponse? Status, MemberListResponse? List, RpcException? Error)
    {
        public ulong? ClusterId => Status?.Header?.ClusterId;
    }
}
