using EtcdNet.Memory;

namespace EtcdNet.Core.Calls;

/// <summary>
/// A call from one service to another, with the identity of the original caller and a separate cancellation token.
/// </summary>
internal sealed class InnerCall(CallContext outer, CancellationToken cancellation) : CallContext
{
    public override CancellationToken Cancellation => cancellation;

    public override string? Token => outer.Token;

    public override string? CertificateUser => outer.CertificateUser;

    public override bool RequireLeader => outer.RequireLeader;

    public override string ClientApiVersion => outer.ClientApiVersion;

    public override MemoryReservation Memory => outer.Memory;

    public override string Remote => outer.Remote;

    public override void Authenticated(string user) => outer.Authenticated(user);
}
