using System.Globalization;
using System.Text.Json;
using EtcdNet.Core.Versioning;
using EtcdNet.Peer.Endpoints.Access;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Cluster;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// The HTTP endpoints of the peer port (2380): the member list, the version, the probe and, with a transport, Raft
/// messages and streams. The responses match etcd's byte for byte. Client requests are not served here.
/// </summary>
/// <param name="members">The members.</param>
/// <param name="clusterId">Sent with every response, so that a member of another cluster detects the mismatch.</param>
/// <param name="versionJson">Returns the body for /version.</param>
/// <param name="time">The clock for probe responses.</param>
/// <param name="transport">The peer transport; null for a standalone member.</param>
/// <param name="report">Creates this member's report for its peers; null if it provides none.</param>
/// <param name="access">Decides who may use the transport's routes; null for every caller.</param>
public sealed class PeerEndpoints(
    MembershipStore members, ulong clusterId, Func<string> versionJson, TimeProvider time,
        PeerTransport? transport = null, Func<Task<PeerReport>>? report = null, IPeerAccess? access = null)
{
    private readonly MemberRoutes? _routes = transport is null ? null : new MemberRoutes(transport, report);
    private readonly PeerGate? _gate = transport is null || access is null ? null : new PeerGate(transport, access);

    private readonly WipeDetector? _wipe =
        transport?.Options.History is { } history && access is not null ? new(transport, access, history) : null;

    /// <inheritdoc cref="WipeDetector.Pending"/>
    public Task PendingCallers => _wipe?.Pending ?? Task.CompletedTask;

    /// <summary>Handles one request.</summary>
    public Task HandleAsync(HttpContext context)
    {
        context.Response.Headers[PeerHeaders.ClusterId] = PeerHeaders.Hex(clusterId);
        context.Response.Headers[PeerHeaders.ServerVersion] = transport?.Options.ServerVersion ?? EtcdVersion.Server;
        _wipe?.Observe(context);
        return _gate?.HandleAsync(context, RouteAsync) ?? RouteAsync(context);
    }

    private Task RouteAsync(HttpContext context) =>
        context.Request.Path.Value switch
        {
            PeerGate.MembersPath => IfGet(context, json => MemberJson.WriteList(json, members.Members)),
            "/version" => IfGet(context, buffer => buffer.WriteRawValue(versionJson())),
            // etcd sets no content type for this route, so Go's HTTP server infers text/plain from the body.
            "/raft/probing" => IfGet(context, WriteProbe, "text/plain; charset=utf-8"),
            _ => _routes?.TryHandleAsync(context)
                ?? PlainText.WriteAsync(context, StatusCodes.Status404NotFound, "404 page not found"),
        };

    private static Task IfGet(HttpContext context, Action<Utf8JsonWriter> write, string contentType = JsonResponseWriter.ContentType)
    {
        if (!HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET";
            return PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        }
        return JsonResponseWriter.WriteAsync(context, write, contentType);
    }

    private void WriteProbe(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteBoolean("OK", true);
        json.WriteString(
            "Now", WallClock.Now(time).ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'", CultureInfo.InvariantCulture));
        json.WriteEndObject();
    }

    /// <summary>
    /// The routes that exist only if the member has a peer transport, that is, if it is not standalone.
    /// </summary>
    private sealed class MemberRoutes
    {
        private readonly PeerTransport _transport;
        private readonly RaftEndpoints _raft;
        private readonly PeerApiEndpoints _questions;
        private readonly StateEndpoint _state;
        private readonly ReportEndpoint? _report;
        private readonly HistoryEndpoint? _history;

        public MemberRoutes(PeerTransport transport, Func<Task<PeerReport>>? report)
        {
            var senders = new SenderVerifier(transport);
            _transport = transport;
            _raft = new RaftEndpoints(transport);
            _questions = new PeerApiEndpoints(
                transport.Receiver, transport.Options.MemberId, new PromotionAuthorizer(transport, senders));
            _state = new StateEndpoint(transport, senders);
            _report = report is null ? null : new ReportEndpoint(transport, senders, report);
            _history = transport.Options.History is { } history ? new HistoryEndpoint(transport, history) : null;
        }

        public Task? TryHandleAsync(HttpContext context) => context.Request.Path.Value == PendingRequests.Path
            ? ConfirmationEndpoint.HandleAsync(context, _transport.Options.MemberId, _transport.Pending)
            : _history?.TryHandleAsync(context)
                ?? _raft.TryHandleAsync(context) ?? _questions.TryHandleAsync(context) ?? _state.TryHandleAsync(context)
                ?? _report?.TryHandleAsync(context);
    }
}
