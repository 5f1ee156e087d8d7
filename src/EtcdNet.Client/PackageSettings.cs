using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>The settings of an <see cref="EtcdClient"/>, which uses the TLS and the sockets of the runtime.</summary>
internal sealed record PackageSettings(string? CertificateFile, string? KeyFile, string? TrustedCaFile) : ClientSettings
{
    /// <exception cref="ArgumentException">A file is unusable.</exception>
    public override SslClientAuthenticationOptions LoadTls()
    {
        var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck };
        policy.DisableCertificateDownloads = true;
        var tls = new SslClientAuthenticationOptions { CertificateChainPolicy = policy, AllowTlsResume = false };
        string source = $"{nameof(TrustedCaFile)} {TrustedCaFile}";
        try
        {
            if (!string.IsNullOrEmpty(TrustedCaFile))
            {
                policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
                policy.CustomTrustStore.ImportFromPemFile(TrustedCaFile);
                if (policy.CustomTrustStore.Count == 0)
                    throw new CryptographicException("the file has no PEM certificate");
            }
            source = $"{nameof(CertificateFile)} {CertificateFile} with {nameof(KeyFile)} {KeyFile}";
            if (!string.IsNullOrEmpty(CertificateFile))
                tls.ClientCertificateContext = ReadIdentity(File.ReadAllText(CertificateFile));
            return tls;
        }
        catch (Exception error) when (
            error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new ArgumentException($"{source}: {error.Message}", error);
        }
    }

    // The handler applies the timeout.
    public override Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> DialerOf(
        EtcdUrl endpoint, TimeSpan? timeout) => async (context, cancellation) =>
    {
        Socket socket = endpoint.IsUnix
            ? new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified)
            : new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            EndPoint address = endpoint.IsUnix ? new UnixDomainSocketEndPoint(endpoint.UnixPath)
                // An embedded member can have a wildcard URL, which .NET does not dial.
                : IPAddress.Any.Equals(endpoint.Address) || IPAddress.IPv6Any.Equals(endpoint.Address)
                    ? new IPEndPoint(IPAddress.Loopback, context.DnsEndPoint.Port)
                    : context.DnsEndPoint;
            await socket.ConnectAsync(address, cancellation).ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    };

    public override string Describe(RpcException error, EtcdUrl endpoint) => $"{endpoint}: " + error.Status switch
    {
        { StatusCode: StatusCode.DeadlineExceeded } =>
            $"no response in time. Check that a majority of the members is running, or raise {nameof(RequestTimeout)}",
        { DebugException: { } cause } => cause.GetBaseException().Message.TrimEnd('.')
            + (cause.InnerException is SocketException ? "" : $". If this persists, {ConnectionAdvice(endpoint)}"),
        { Detail: var detail } => detail + RejectionAdvice(detail),
    };

    public override string DescribeSilence(EtcdUrl endpoint) =>
        $"{endpoint}: no response within {DialTimeout.TotalSeconds} s ({nameof(DialTimeout)})";

    public override string RejectionAdvice(string message) =>
        message.EndsWith(CallErrors.UserEmpty, StringComparison.Ordinal) ? ". Set User and Password"
        : message.EndsWith(CallErrors.PermissionDenied, StringComparison.Ordinal)
            ? $". Check that the roles of {(Login is var (user, _) ? $"user {user}" : "the certificate's user")} cover "
                + "the request. A lock or an election NAME needs readwrite on the prefix NAME/, and administration "
                + "needs the root role"
        : "";

    private string ConnectionAdvice(EtcdUrl endpoint) =>
        !endpoint.IsTls ? $"the member may need TLS: use https:// and {nameof(TrustedCaFile)} (ETCDCTL_CACERT)"
        : $"check the host name, {nameof(TrustedCaFile)} (ETCDCTL_CACERT) and {nameof(CertificateFile)} (ETCDCTL_CERT)"
            + (string.IsNullOrEmpty(CertificateFile) ? ", which is not set" : "");

    private SslStreamCertificateContext ReadIdentity(string pem)
    {
        X509Certificate2 leaf = X509Certificate2.CreateFromPem(pem, File.ReadAllText(KeyFile!));
        // TLS on Windows cannot use a key that exists only in memory.
        if (OperatingSystem.IsWindows())
            leaf = X509CertificateLoader.LoadPkcs12(leaf.Export(X509ContentType.Pkcs12), null);
        X509Certificate2Collection chain = [];
        chain.ImportFromPem(pem);
        return SslStreamCertificateContext.Create(leaf, chain, offline: true);
    }
}
