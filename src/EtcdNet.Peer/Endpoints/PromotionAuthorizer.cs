using System.Net;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// Runs a learner promotion that a follower forwarded, as the user that requested it. The user is identified by a
/// token, as in etcd. An EtcdNet follower also sends the user's name. If the token is missing or rejected, that name is
/// trusted, but only after a callback to the follower confirms the request. This supports users that authenticate with
/// a certificate, and simple tokens that have expired here because they were used only on the follower.
/// </summary>
internal sealed class PromotionAuthorizer(PeerTransport transport, SenderVerifier senders)
{
    private readonly PeerRejectionLogger _rejected = new(transport.Options, transport.Log);

    /// <summary>Promotes a learner and returns the members.</summary>
    /// <exception cref="EtcdException">The user is not an administrator, or the promotion failed.</exception>
    public async Task<IReadOnlyList<Member>> PromoteAsync(HttpContext context, ulong id)
    {
        try
        {
            return await PromoteAsUserAsync(context, id).ConfigureAwait(false);
        }
        catch (EtcdException error) when (AuthErrors.Find(error.Message) is not null)
        {
            _rejected.Note(context, "a promotion", error.Message);
            throw;
        }
    }

    private async Task<IReadOnlyList<Member>> PromoteAsUserAsync(HttpContext context, ulong id)
    {
        IHeaderDictionary headers = context.Request.Headers;
        string? token = BearerToken.Of(headers.Authorization) is { Length: > 0 } given ? given : null;
        string user = Uri.UnescapeDataString(headers[PeerHeaders.User].ToString());
        string remote = context.Connection.RemoteIpAddress is { } address
            ? new IPEndPoint(address, context.Connection.RemotePort).ToString()
            : "";
        try
        {
            return await RunAsync(new ForwardedUser(token, Name: null)).ConfigureAwait(false);
        }
        catch (EtcdException error) when (user.Length > 0 && AuthErrors.Find(error.Message) is not null)
        {
            if (await senders.VerifyAsync(context, user).ConfigureAwait(false) is not { } failure)
                return await RunAsync(new ForwardedUser(Token: null, user)).ConfigureAwait(false);
            _rejected.Note(context, "a promotion", failure.Reason);
            if (failure.Status == StatusCodes.Status503ServiceUnavailable)
                throw EtcdError.Timeout.ToException();
            throw;
        }

        ValueTask<IReadOnlyList<Member>> RunAsync(ForwardedUser forwarded) =>
            transport.Receiver.PromoteAsync(id, forwarded, remote, context.RequestAborted);
    }
}
