using System.Security.Authentication;
using System.Security.Cryptography;
using EtcdNet.Peer.Transport;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>The log names the cause of a TLS failure, which .NET wraps in exceptions that only refer to it.</summary>
public sealed class FailureCauseTests
{
    [Fact]
    public void A_rejected_server_certificate_is_explained() => Assert.Equal(
        "x509: expired",
        PeerLink.Root(new HttpRequestException(
            "failed", new AuthenticationException("see inner", new AuthenticationException("x509: expired")))));

    [Fact]
    public void An_alert_from_the_peer_is_explained() => Assert.Contains(
        "rejects this member's certificate (sslv3 alert handshake failure)",
        PeerLink.Root(new HttpRequestException(
            "failed", new IOException("see inner", new CryptographicException("sslv3 alert handshake failure")))),
        StringComparison.Ordinal);
}
