using System.Runtime.CompilerServices;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Runs requests against one bucket. The SDK's client is created by the first request.</summary>
/// <param name="options">The bucket.</param>
/// <param name="credentials">The source of credentials.</param>
/// <param name="time">The clock.</param>
internal sealed class S3Connection(S3Options options, AwsCredentialSource credentials, TimeProvider time) : IDisposable
{
    /// <summary>How long the store may take to start a response, and to send each further chunk of an object.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(100);

    private const string DefaultRegion = "us-east-1";
    private const int DefaultRetries = 2;

    /// <summary>
    /// The time limit of a request, including its retries. The SDK's own timeout stops applying once the response
    /// headers have arrived.
    /// </summary>
    private static readonly TimeSpan s_requestTimeout = TimeSpan.FromMinutes(6);

    private readonly Lock _lock = new();

    // One client for each region, because requests may still be using the previous one when the region is corrected.
    private readonly Dictionary<string, AmazonS3Client> _clients = [];
    private string? _region;
    private bool _isDisposed;

    /// <summary>The name of the bucket.</summary>
    public string Bucket => options.Bucket;

    /// <summary>The beginning of all keys.</summary>
    public string Prefix => options.Prefix;

    /// <summary>The bucket and prefix as a URL, for messages.</summary>
    public string Location => $"s3://{Bucket}/{Prefix}";

    /// <summary>Builds the client settings for a bucket in a region.</summary>
    public static AmazonS3Config CreateConfig(S3Options options, string region)
    {
        var config = new AmazonS3Config
        {
            Timeout = ResponseTimeout,
            AllowAutoRedirect = false,
            ForcePathStyle = options.Addressing == "path" || options is { Addressing: "", Endpoint.Length: > 0 },
            // Many S3-compatible stores reject the SDK's default checksums. Parts carry Content-MD5 instead.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        };
        if (options.Endpoint.Length > 0)
            (config.ServiceURL, config.AuthenticationRegion) = (options.Endpoint, region);
        else
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        // FIPS and dual-stack select among Amazon's endpoints. The SDK rejects them together with a custom endpoint.
        if (!string.IsNullOrEmpty(config.ServiceURL))
            (config.UseFIPSEndpoint, config.UseDualstackEndpoint) = (false, false);
        // The retry count is negative if AWS_MAX_ATTEMPTS is zero or negative. Use the default then.
        if (config.MaxErrorRetry < 0)
            config.MaxErrorRetry = DefaultRetries;
        return config;
    }

    /// <summary>Builds the request that starts an upload. Its encryption settings apply to all parts.</summary>
    public InitiateMultipartUploadRequest NewUploadRequest(string key)
    {
        var request = new InitiateMultipartUploadRequest { BucketName = Bucket, Key = key };
        if (options.Encryption.Length > 0)
            request.ServerSideEncryptionMethod = ServerSideEncryptionMethod.FindValue(options.Encryption);
        if (options.KmsKeyId.Length > 0)
            request.ServerSideEncryptionKeyManagementServiceKeyId = options.KmsKeyId;
        return request;
    }

    /// <summary>Sends a request.</summary>
    /// <param name="action">The verb for the error message, such as "write".</param>
    /// <param name="request">Builds and sends the request. It is called again if the bucket's region differs.</param>
    /// <param name="cancellation">Cancels the request.</param>
    /// <exception cref="IOException">The request failed.</exception>
    public async Task<T> RunAsync<T>(
        string action, Func<AmazonS3Client, CancellationToken, Task<T>> request, CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(s_requestTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            (AmazonS3Client client, string region) = Client();
            await credentials.RefreshAsync(either.Token).ConfigureAwait(false);
            try
            {
                return await request(client, either.Token).ConfigureAwait(false);
            }
            catch (Exception) when (Volatile.Read(ref _region) != region)
            {
                return await request(Client().Client, either.Token).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            cancellation.ThrowIfCancellationRequested();
            credentials.ForgetStaticKeys();
            throw Failure(action, timeout.IsCancellationRequested ? new TimeoutException() : error);
        }
    }

    /// <summary>Runs one of the SDK's paginators. Each page is a request of <see cref="RunAsync"/>.</summary>
    /// <exception cref="IOException">A request failed.</exception>
    public async IAsyncEnumerable<T> PagesAsync<T>(
        string action,
        Func<IS3PaginatorFactory, IAsyncEnumerable<T>> paginator,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        using var stop = new CancellationTokenSource();
        AmazonS3Client? lister = null;
        IAsyncEnumerator<T>? pages = null;
        while (await RunAsync(action, NextAsync, cancellation).ConfigureAwait(false))
            yield return pages!.Current;

        async Task<bool> NextAsync(AmazonS3Client client, CancellationToken token)
        {
            using CancellationTokenRegistration link = token.Register(stop.Cancel);
            // A paginator that has failed reports the end, so a repetition in another region needs a new one.
            if (client != lister)
                (lister, pages) = (client, paginator(client.Paginators).GetAsyncEnumerator(stop.Token));
            return await pages!.MoveNextAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Converts a failure to the exception that <see cref="IBackupTarget"/> promises.</summary>
    public IOException Failure(string action, Exception error)
    {
        string message = $"cannot {action} in {Location}: {AwsErrors.Describe(error, credentials.Secrets)}";
        // Do not attach the original as the inner exception, because its message may contain secrets.
        return AwsErrors.IsFull(error) ? new DestinationFullException(message) : new IOException(message);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (AmazonS3Client client in _clients.Values)
                client.Dispose();
        }
    }

    private (AmazonS3Client Client, string Region) Client()
    {
        // Find the region outside the lock, so that reading a profile on a hung file system cannot block the shutdown.
        string region = Volatile.Read(ref _region) ?? InitialRegion();
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (!_clients.TryGetValue(region, out AmazonS3Client? client))
            {
                AmazonS3Config config = CreateConfig(options, region);
                config.HttpClientFactory =
                    new S3HttpClientFactory(options, actual => Volatile.Write(ref _region, actual));
                _clients[region] = client = new AmazonS3Client(credentials, config);
            }
            Interlocked.CompareExchange(ref _region, region, null);
            return (client, region);
        }
    }

    private string InitialRegion()
    {
        string? configured = AwsEnvironment.Prepare();
        return options.Region.Length > 0 ? options.Region : configured ?? DefaultRegion;
    }
}
