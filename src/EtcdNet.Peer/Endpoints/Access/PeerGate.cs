using System.Globalization;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>
/// Keeps clients off the peer port, where users and roles do not apply. It never responds with 403 or 404, from which
/// etcd concludes that it was removed or that a lease has expired.
/// </summary>
internal sealed class PeerGate(PeerTransport transport, IPeerAccess access)
{
    public const string MembersPath = "/members";

    private const string Alone = "this member is the only one in its cluster; add the sender with 'etcdnet member add'";

    private const string NotMember = "the certificate is not that of a member, and clients have certificates from the "
        + "same CA; if it does belong to a member, add that member to the receiver's --initial-cluster, or list the "
        + "names of all members' certificates in --peer-cert-allowed-cn or --peer-cert-allowed-hostname";

    private readonly PeerRejectionLogger _rejected = new(transport.Options, transport.Log);

    private readonly MemberRecognizer _members = new(
        access, transport.Options.MemberId, transport.Receiver.IsRemoved, new MemberSurvey(transport).AskAsync,
        transport.Options.Time);

    /// <summary>Passes a request on, or rejects it.</summary>
    public Task HandleAsync(HttpContext context, RequestDelegate next)
    {
        string path = context.Request.Path.Value ?? "";
        // These routes disclose nothing, or verify the sender with a callback.
        if (path is "/version" or "/raft/probing" or "/downgrade/enabled"
            or PendingRequests.Path or StateEndpoint.Path or PeerReport.Path)
            return next(context);
        if (path == MembersPath)
            Describe(context.Response.Headers);
        else if (access.Members is [{ } only] && only.Id == transport.Options.MemberId && NeedsPeers(path))
            return RejectAsync(context, StatusCodes.Status503ServiceUnavailable, Alone);
        if (context.Connection.ClientCertificate is not { } shown)
            return next(context);
        if (!access.IsRestricted)
        {
            if (IsStream(path))
                _members.Note(CallerOf(context, shown));
            return next(context);
        }
        PeerCaller caller = CallerOf(context, shown);
        if (_members.Knows(caller))
            return next(context);
        if (path != MembersPath)
            return AskAsync(context, caller, next);
        // A new member reads the list before it listens, so it cannot be asked.
        return caller.Certificate.IsLimitedUser && access.Members.All(static member => member.Name.Length > 0)
            ? RejectAsync(context, caller)
            : next(context);
    }

    /// <summary>
    /// Whether a sole member closes a route. Streams and the history serve no unknown sender anyway, and tell it which
    /// cluster and history this is.
    /// </summary>
    private static bool NeedsPeers(string path) =>
        path.Split('/') is [_, "raft" or "leases" or "members" or "etcdnet", ..]
        && path != HistoryClient.Path && !IsStream(path);

    private static bool IsStream(string path) => path.StartsWith(RaftEndpoints.StreamPath, StringComparison.Ordinal);

    private void Describe(IHeaderDictionary headers)
    {
        headers[PeerHeaders.Key] = access.Own?.Key ?? "none";
        if (transport.Options.History?.Record is not { } record)
            return;
        headers[PeerHeaders.BeganEmptyAt] = record.BeganEmptyAt.ToString(CultureInfo.InvariantCulture);
        headers[PeerHeaders.BeganEmptyAtMs] = record.BeganEmptyAtMs.ToString(CultureInfo.InvariantCulture);
    }

    private PeerCaller CallerOf(HttpContext context, X509Certificate2 certificate) => new(
        access.Describe(certificate), SenderOf(context),
        context.Request.Headers[PeerHeaders.PeerUrls].ToString().Split(',')[0]);

    private async Task AskAsync(HttpContext context, PeerCaller caller, RequestDelegate next)
    {
        bool isMember =
            !IsRemoved(context) && await _members.AskAsync(caller, context.RequestAborted).ConfigureAwait(false);
        await (isMember ? next(context) : RejectAsync(context, caller)).ConfigureAwait(false);
    }

    private Task RejectAsync(HttpContext context, PeerCaller caller) => IsOtherCluster(context)
        ? RejectAsync(context, StatusCodes.Status412PreconditionFailed, PeerHeaders.ClusterMismatch)
        : RejectAsync(context, StatusCodes.Status401Unauthorized, NotMember, caller.Certificate.Name);

    private Task RejectAsync(HttpContext context, int status, string reason, string? commonName = null)
    {
        // A removed member stops when it gets this response.
        if (IsRemoved(context))
            (status, reason) = (StatusCodes.Status410Gone, "removed member");
        _rejected.Note(context, "a request", reason, commonName);
        // The connection of a member may still have the certificate that it has since renewed.
        context.Response.Headers.Connection = "close";
        return PlainText.WriteAsync(context, status, reason);
    }

    private bool IsRemoved(HttpContext context) => transport.Receiver.IsRemoved(SenderOf(context));

    private bool IsOtherCluster(HttpContext context) =>
        PeerHeaders.TryParseId(context.Request.Headers[PeerHeaders.ClusterId], out ulong cluster)
        && cluster != transport.Options.ClusterId;

    /// <summary>Returns the member of this cluster that the request names as its sender, or 0.</summary>
    private ulong SenderOf(HttpContext context) =>
        !IsOtherCluster(context) && PeerHeaders.TryParseId(context.Request.Headers[PeerHeaders.From], out ulong from)
            ? from
            : 0;
}
