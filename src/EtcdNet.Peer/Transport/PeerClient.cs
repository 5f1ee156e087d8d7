using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Leases;
using EtcdNet.Memory;
using EtcdNet.Peer.Wire;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Member = EtcdNet.StateMachine.Cluster.Member;
using MemberJson = EtcdNet.StateMachine.Cluster.MemberJson;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends non-Raft requests to peers. It asks any member for its version or hash, and forwards lease requests and
/// learner promotions to the leader.
/// </summary>
/// <param name="transport">Provides the links to the members.</param>
/// <param name="heapLimit">Sizes the number of forwarded requests; null for the heap limit of the process.</param>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim without a wait handle holds nothing.")]
public sealed class PeerClient(PeerTransport transport, long? heapLimit = null) : IPeerClient
{
    // The renewals that one stream sends at a time to a leader without batches. Each may need a TLS handshake.
    private const int SingleRenewalsMax = 64;

    // How long a finished renewal waits for later ones. Clients count a TTL from the moment of the response.
    private static readonly TimeSpan s_renewalDelayMax = TimeSpan.FromMilliseconds(500);

    private static readonly MediaTypeHeaderValue Protobuf = new("application/protobuf");
    private static readonly TimeSpan ConditionTimeout = TimeSpan.FromSeconds(2);

    // Each forwarded request needs a connection of its own, which neither member counts in its memory budget. Renewals
    // have separate slots, so that other requests cannot delay them.
    private readonly SemaphoreSlim _renewals = Slots(heapLimit, heapBytesEach: 4 << 20);
    private readonly SemaphoreSlim _others = Slots(heapLimit, heapBytesEach: 16 << 20);

    /// <inheritdoc/>
    public long? ActiveSince(ulong member) => transport.ActiveSince(member);

    /// <inheritdoc/>
    public long AppendActivity(ulong member) => LinkTo(member)?.AppendActivity ?? 0;

    /// <inheritdoc/>
    public async ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation) =>
        (await AskVersionAsync(member, cancellation).ConfigureAwait(false))?.Etcdserver;

    /// <inheritdoc/>
    public async ValueTask<string?> AskEtcdNetVersionAsync(ulong member, CancellationToken cancellation) =>
        await AskVersionAsync(member, cancellation).ConfigureAwait(false) is { } version ? version.Etcdnet ?? "" : null;

    /// <inheritdoc/>
    public async ValueTask<bool?> AskIsEtcdAsync(ulong member, CancellationToken cancellation) =>
        await AskVersionAsync(member, cancellation).ConfigureAwait(false) is { Etcdserver: not null } version
            ? version.Etcdnet is null
            : null;

    /// <inheritdoc/>
    /// <remarks>This is the only route of etcd's peer port that responds after a linearizable read.</remarks>
    public async ValueTask<bool> WaitForEtcdAsync(ulong member, CancellationToken cancellation) =>
        await PeerJsonRequest.AskAsync(
            LinkTo(member), "/downgrade/enabled", PeerJson.Default.NullableBoolean, cancellation)
            .ConfigureAwait(false) is not null;

    /// <inheritdoc/>
    public async ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation) =>
        (await AskVersionAsync(member, cancellation).ConfigureAwait(false))?.SupportOfV2() ?? V2Support.Unreachable;

    /// <inheritdoc/>
    public async ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation) =>
        (await PeerJsonRequest.AskAsync(
            LinkTo(member), "/members/hashkv", PeerJson.Default.HashAnswer, cancellation, transport.Options.HashTimeout,
            JsonSerializer.SerializeToUtf8Bytes(new(revision), PeerJson.Default.HashQuestion))
            .ConfigureAwait(false))?.For(revision);

    /// <inheritdoc/>
    public async ValueTask<StateSummary[]?> AskSummariesAsync(ulong member, CancellationToken cancellation) =>
        (await PeerJsonRequest.AskAsync(LinkTo(member), SummaryList.Path, PeerJson.Default.SummaryList, cancellation)
            .ConfigureAwait(false))?.From(member);

    /// <inheritdoc/>
    public async Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation)
    {
        PeerObservation seen = await new PeerReportClient(transport)
            .ObserveAsync(member, ConditionTimeout, cancellation).ConfigureAwait(false);
        return new MemberCondition(seen.IsReachable, seen.Error)
        {
            AppliedIndex = seen.Report?.Status.RaftAppliedIndex,
            SpaceShortage = seen.Report?.SpaceShortage,
            IsReplica = seen.Report is { IsReplica: true },
        };
    }

    /// <inheritdoc/>
    public async ValueTask<long[]> RenewLeasesAsync(ulong leader, long[] ids, CancellationToken cancellation)
    {
        RemotePeer peer = transport.FindMember(leader) ?? throw EtcdError.NotLeader.ToException();
        long[] ttls = await peer.Renewals.AskAsync(ids, cancellation).ConfigureAwait(false)
            ?? [.. Enumerable.Repeat(RenewalBatch.Deferred, ids.Length)];
        if (!ttls.Contains(RenewalBatch.Deferred))
            return ttls;
        // Half of the free slots stay available to other streams.
        int width = Math.Clamp(_renewals.CurrentCount / 2, 1, SingleRenewalsMax);
        Task[] singles = [.. Enumerable.Range(0, ids.Length).Where(i => ttls[i] == RenewalBatch.Deferred).Take(width)
            .Select(async i => ttls[i] = await RenewLeaseAsync(leader, ids[i], cancellation).ConfigureAwait(false))];
        if (ttls[0] == RenewalBatch.Deferred)
            await singles[0].ConfigureAwait(false);
        await Task.WhenAll(singles).WaitAsync(s_renewalDelayMax, transport.Options.Time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return [.. ttls.TakeWhile(static ttl => ttl != RenewalBatch.Deferred)];
    }

    /// <inheritdoc/>
    public async ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
        ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation)
    {
        RemotePeer peer = transport.FindMember(leader) ?? throw EtcdError.NotLeader.ToException();
        long[]? ttls =
            request.Keys ? null : await peer.TimesToLive.AskAsync([request.ID], cancellation).ConfigureAwait(false);
        if (ttls is [var left, var granted])
            return granted == LeaseCodec.Missing ? null : new() { ID = request.ID, TTL = left, GrantedTTL = granted };
        var question = new LeaseInternalRequest { LeaseTimeToLiveRequest = request };
        var (status, body) = await PostAsync(leader, "/leases/internal", question, cancellation).ConfigureAwait(false);
        return IsLeaseMissing(status, body)
            ? null
            : Parse(LeaseInternalResponse.Parser, status, body).LeaseTimeToLiveResponse;
    }

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong leader, ulong id, ForwardedUser user, CancellationToken cancellation)
    {
        var path = string.Create(CultureInfo.InvariantCulture, $"/members/promote/{id}");
        var (status, body) = await PostAsync(leader, path, null, cancellation, user).ConfigureAwait(false);
        switch (status)
        {
            case HttpStatusCode.OK:
                return ReadMembers(body);
            case HttpStatusCode.NotFound:
                throw EtcdError.MemberNotFound.ToException();
            case HttpStatusCode.PreconditionFailed:
                // "Learner not ready" and "not a learner" have the same status and differ only in their message.
                var notReady = body.AsSpan().IndexOf("in sync with leader"u8) >= 0;
                throw (notReady ? EtcdError.LearnerNotReady : EtcdError.MemberNotLearner).ToException();
            case HttpStatusCode.BadRequest when body.AsSpan().IndexOf("not enough started members"u8) >= 0:
                throw EtcdError.MemberNotEnoughStarted.ToException();
            case HttpStatusCode.Forbidden when AuthErrors.Find(Encoding.UTF8.GetString(body).TrimEnd()) is { } denied:
                throw denied.ToException();
            default:
                throw Failure(status);
        }
    }

    private PeerLink? LinkTo(ulong member) => transport.FindMember(member)?.Link;

    private ValueTask<PeerVersion?> AskVersionAsync(ulong member, CancellationToken cancellation) =>
        PeerJsonRequest.AskVersionAsync(LinkTo(member), cancellation);

    private async Task<long> RenewLeaseAsync(ulong leader, long id, CancellationToken cancellation)
    {
        var (status, body) = await PostAsync(leader, "/leases", new LeaseKeepAliveRequest { ID = id }, cancellation)
            .ConfigureAwait(false);
        return IsLeaseMissing(status, body) ? 0 : Math.Max(0, Parse(LeaseKeepAliveResponse.Parser, status, body).TTL);
    }

    // Any other HTTP server at the leader's former address would respond with 404 too.
    private static bool IsLeaseMissing(HttpStatusCode status, byte[] body) =>
        status == HttpStatusCode.NotFound && body.AsSpan().IndexOf("lease not found"u8) >= 0;

    private static SemaphoreSlim Slots(long? heapLimit, int heapBytesEach) =>
        new((int)Math.Clamp((heapLimit ?? BoundedArrayPool.HeapLimit) / heapBytesEach, 4, int.MaxValue));

    private static Member[] ReadMembers(byte[] body)
    {
        try
        {
            return MemberJson.ReadList(body);
        }
        catch (JsonException)
        {
            throw EtcdError.Timeout.ToException();
        }
    }

    private static T Parse<T>(MessageParser<T> parser, HttpStatusCode status, byte[] body)
        where T : class, IMessage<T>
    {
        if (status != HttpStatusCode.OK)
            throw Failure(status);
        try
        {
            return parser.ParseFrom(body);
        }
        catch (InvalidProtocolBufferException)
        {
            throw EtcdError.Timeout.ToException();
        }
    }

    /// <summary>
    /// Maps a failure status. 408 means that the leader timed out, and any other that it is no longer the leader.
    /// </summary>
    internal static EtcdException Failure(HttpStatusCode status) =>
        (status == HttpStatusCode.RequestTimeout ? EtcdError.Timeout : EtcdError.NotLeader).ToException();

    private async Task<(HttpStatusCode Status, byte[] Body)> PostAsync(
        ulong leader, string path, IMessage? question, CancellationToken cancellation, ForwardedUser user = default)
    {
        PeerLink link = LinkTo(leader) ?? throw EtcdError.NotLeader.ToException();
        using var watch = new IdleWatchdog(link.Options, cancellation);
        watch.Expect(link.Options.ForwardTimeout);
        using var request = link.Request(HttpMethod.Post, link.Urls.Current, path);
        request.Content = new ByteArrayContent(question?.ToByteArray() ?? []) { Headers = { ContentType = Protobuf } };
        // etcd expects the bare token in the Authorization header, without a scheme such as "Bearer".
        if (user.Token is { } token && !token.AsSpan().ContainsAnyExceptInRange('!', '~'))
            request.Headers.TryAddWithoutValidation("Authorization", token);
        using var pending = user.Name is { } name ? transport.Pending.Register(request, leader, name) : null;
        SemaphoreSlim slots = question is LeaseKeepAliveRequest ? _renewals : _others;
        Task entered = slots.WaitAsync(watch.Token);
        try
        {
            await entered.ConfigureAwait(false);
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            return (answer.StatusCode, await answer.Content.ReadAsByteArrayAsync(watch.Token).ConfigureAwait(false));
        }
        catch (Exception e) when (e is HttpRequestException or IOException)
        {
            throw EtcdError.TimeoutDueToConnectionLost.ToException();
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw EtcdError.Timeout.ToException();
        }
        finally
        {
            if (entered.IsCompletedSuccessfully)
                slots.Release();
        }
    }
}
