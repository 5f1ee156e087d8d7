using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Client;

/// <summary>
/// A client for a cluster. It is thread-safe, connects at its first call, and moves to another endpoint when a member
/// fails. Calls fail with <see cref="EtcdClientException"/>. A write whose outcome is unknown is never repeated, and
/// throws <see cref="UnknownOutcomeException"/>. That is the inner exception if the caller has canceled such a write.
/// </summary>
public sealed partial class EtcdClient : IDisposable, IAsyncDisposable
{
    private readonly ILogger _logger;

    /// <summary>Creates a client.</summary>
    /// <param name="options">The endpoints, credentials and timeouts.</param>
    /// <param name="logger">Receives warnings about failed members, watches and sessions.</param>
    /// <exception cref="ArgumentException">An option is invalid, or a TLS file is unusable.</exception>
    public EtcdClient(EtcdClientOptions options, ILogger? logger = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        _logger = logger ?? NullLogger.Instance;
        Cluster = new ClusterClient(options.ToSettings())
        {
            WaitForLimits = options.RequestTimeout,
            WaitForMembers = options.RequestTimeout,
            Left = (endpoint, why) => _logger.LogWarning("Leaving etcd member {Endpoint}: {Reason}", endpoint, why),
        };
        Cluster.LoadTls();
    }

    /// <summary>Creates a client without credentials.</summary>
    /// <param name="endpoints">Client URLs or <c>host:port</c> pairs.</param>
    public EtcdClient(params string[] endpoints)
        : this(new EtcdClientOptions { Endpoints = endpoints }) { }

    /// <summary>
    /// The invoker for the generated gRPC clients, such as <c>new KV.KVClient(client.Calls)</c>. Unary calls have this
    /// client's login and failover, and a deadline replaces the request timeout. Streams are not resumed. Calls fail
    /// with <see cref="RpcException"/>, whose message says if a write may have been applied.
    /// </summary>
    public CallInvoker Calls => field ??= new ClusterInvoker(Cluster);

    internal ClusterClient Cluster { get; }

    internal TimeProvider Time => Cluster.Options.Time;

    /// <summary>Creates a client with <see cref="EtcdClientOptions.FromEnvironment"/>.</summary>
    public static EtcdClient FromEnvironment() => new(EtcdClientOptions.FromEnvironment());

    /// <summary>Closes the connection, which ends the calls in flight.</summary>
    public void Dispose()
    {
        OnDisposing();
        Cluster.Dispose();
    }

    /// <inheritdoc cref="Dispose"/>
    public ValueTask DisposeAsync()
    {
        Dispose();
        return default;
    }

    partial void OnDisposing();
}
