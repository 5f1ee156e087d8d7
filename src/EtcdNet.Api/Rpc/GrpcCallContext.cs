using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Memory;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Google.Protobuf;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Exposes a gRPC call to the services. Properties are computed on demand, because most requests do not use them.
/// </summary>
/// <param name="call">The call.</param>
/// <param name="certificatesAreUsers">Whether client certificates are verified and identify users.</param>
internal sealed class GrpcCallContext(GrpcCall call, bool certificatesAreUsers) : CallContext
{
    /// <summary>Marks a call that a gateway forwarded. Its certificate identifies the gateway, not the user.</summary>
    private const string GatewayMark = "grpcgateway-accept";

    /// <summary>The request of a unary call.</summary>
    public IMessage? Request { get; init; }

    /// <summary>Whether a client limit has delayed the response.</summary>
    public bool IsDelayed { get; set; }

    public override CancellationToken Cancellation => call.Cancellation;

    /// <summary>The properties of the RPC and the request.</summary>
    public RpcTraits Traits { get; init; }

    /// <summary>Set for a stream that is redirected while the member is impaired.</summary>
    public MemberProgress? Progress { get; init; }

    public override CancellationToken Redirected => Progress?.Impaired ?? default;

    public override bool IsAborted => call.IsAborted;

    public override TimeSpan? TimeLeft => call.TimeLeft;

    public override CancellationToken Expiry => call.Expiry;

    public override bool MayRunRaftLoop => true;

    public override string? Token => BearerToken.Of(call.Metadata("token") ?? call.Metadata("authorization"));

    public override string? CertificateUser =>
        certificatesAreUsers && call.ClientCertificate is { } certificate && call.Metadata(GatewayMark) is null
            ? CertificateNames.CommonName(certificate)
            : null;

    public override bool RequireLeader => call.Metadata("hasleader") == "true";

    public override string ClientApiVersion => call.Metadata("client-api-version") ?? base.ClientApiVersion;

    public override string Remote => call.Peer;

    public override MemoryReservation Memory => call.Memory;

    public override void Authenticated(string user)
    {
        call.Account.IsVerified = true;
        ConnectedClient.Of(call.Connection)?.SetUser(user);
    }

    public override void WatchStreamOpened(IWatchList watches) => ConnectedClient.Of(call.Connection)?.Add(watches);

    public override void WatchStreamClosed(IWatchList watches) => ConnectedClient.Of(call.Connection)?.Remove(watches);
}
