using System.Security.Cryptography.X509Certificates;
using Amazon.Runtime;
using Amazon.Runtime.Endpoints;
using Amazon.S3.Model;
using EtcdNet.Core.Auth;
using EtcdNet.Peer.Transport;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Creates the HTTP client for S3, which dials like the member's other clients.</summary>
internal sealed class S3HttpClientFactory(S3Options options) : HttpClientFactory
{
    /// <inheritdoc/>
    /// <exception cref="AmazonClientException"><c>AWS_CA_BUNDLE</c> is not usable.</exception>
    public override HttpClient CreateHttpClient(IClientConfig clientConfig)
    {
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            ConnectCallback = BoundDialer.CallbackFor(),
            // Replace connections periodically, so that DNS changes take effect.
            PooledConnectionLifetime = TimeSpan.FromMinutes(10),
        };
        // Apply AWS_CA_BUNDLE here, because the SDK applies it only to the HTTP clients that it creates itself.
        handler.SslOptions.CertificateChainPolicy = ReadCaBundle();
        var listing = new ServiceOperationEndpointParameters(new ListObjectsV2Request { BucketName = options.Bucket });
        string bucketUrl = new Uri(clientConfig.DetermineServiceOperationEndpoint(listing).URL).AbsoluteUri;
        var corrected = new LeadingSlashHandler(handler, bucketUrl.TrimEnd('/') + "/", options.Prefix);
        return new HttpClient(new RedirectGuard(corrected))
        {
            Timeout = clientConfig.Timeout ?? Timeout.InfiniteTimeSpan,
        };
    }

    /// <summary>Returns a policy that trusts only <c>AWS_CA_BUNDLE</c>; null if that is not set.</summary>
    /// <exception cref="AmazonClientException">The file is not usable.</exception>
    public static X509ChainPolicy? ReadCaBundle()
    {
        if (Environment.GetEnvironmentVariable("AWS_CA_BUNDLE") is not { Length: > 0 } path)
            return null;
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        try
        {
            policy.CustomTrustStore.AddRange(Pem.Authorities(File.ReadAllBytes(path)));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new AmazonClientException($"AWS_CA_BUNDLE cannot be read: {path}: {error.Message}", error);
        }
        return policy;
    }

    /// <summary>Hides redirects from the SDK, which would send the data and the session token to any host.</summary>
    private sealed class RedirectGuard(HttpMessageHandler inner) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            if (response.IsSuccessStatusCode || response.Headers.Location is not { } location)
                return response;
            using (response)
                throw new AmazonClientException($"moved to {location} ({(int)response.StatusCode})");
        }
    }
}
