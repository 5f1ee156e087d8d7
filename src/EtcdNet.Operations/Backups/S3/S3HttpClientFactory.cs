using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Amazon.Runtime;
using Amazon.Runtime.Endpoints;
using Amazon.S3.Model;
using EtcdNet.Core.Auth;
using EtcdNet.Peer.Transport;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Creates the HTTP client for S3. It inspects error responses for the bucket's region and for redirects, which the
/// SDK's exceptions do not expose.
/// </summary>
/// <param name="options">The bucket.</param>
/// <param name="regionFound">Receives the region of the bucket whenever an error response names it.</param>
internal sealed class S3HttpClientFactory(S3Options options, Action<string> regionFound) : HttpClientFactory
{
    private const int MaxErrorBytes = 1 << 20;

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
        return new HttpClient(new ErrorInspector(corrected, regionFound))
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

    private static Regex RegionElement => field ??= new("<Region>([^<]*)</Region>");

    private static Regex RegionName => field ??= new(@"^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?\z");

    private sealed class ErrorInspector(HttpMessageHandler inner, Action<string> regionFound) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            try
            {
                if (!response.IsSuccessStatusCode)
                    await InspectAsync(response, cancellationToken).ConfigureAwait(false);
                return response;
            }
            catch
            {
                response.Dispose();
                throw;
            }
        }

        private async Task InspectAsync(HttpResponseMessage response, CancellationToken cancellation)
        {
            await response.Content.LoadIntoBufferAsync(MaxErrorBytes, cancellation).ConfigureAwait(false);
            string body = await response.Content.ReadAsStringAsync(cancellation).ConfigureAwait(false);
            string region = response.Headers.TryGetValues("x-amz-bucket-region", out IEnumerable<string>? regions)
                ? regions.First()
                : RegionElement.Match(body).Groups[1].Value;
            if (RegionName.IsMatch(region))
                regionFound(region);
            if (response.Headers.Location is { } location)
                throw new AmazonClientException($"moved to {location} ({(int)response.StatusCode})");
        }
    }
}
