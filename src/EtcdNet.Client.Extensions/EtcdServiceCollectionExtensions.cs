using System.Diagnostics.CodeAnalysis;
using EtcdNet.Client;
using EtcdNet.Client.Extensions.Internal;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.ServiceDiscovery;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds an <see cref="EtcdClient"/> to an application, and the services that need one.</summary>
public static class EtcdServiceCollectionExtensions
{
    /// <summary>
    /// Adds a singleton <see cref="EtcdClient"/> that logs to the host's log, and the health check <c>etcd</c>.
    /// </summary>
    /// <param name="services">The services of the application.</param>
    /// <param name="configure">
    /// Sets options, as <c>services.Configure&lt;EtcdClientOptions&gt;(…)</c> also can. If the application does
    /// neither, the <c>ETCDCTL_*</c> variables apply.
    /// </param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddEtcdClient(
        this IServiceCollection services, Action<EtcdClientOptions>? configure = null)
    {
        if (configure is not null)
            services.Configure(configure);
        services.TryAddSingleton(static provider => new EtcdClient(
            provider.GetServices<IConfigureOptions<EtcdClientOptions>>().Any()
            || provider.GetServices<IPostConfigureOptions<EtcdClientOptions>>().Any()
                ? provider.GetRequiredService<IOptions<EtcdClientOptions>>().Value
                : EtcdClientOptions.FromEnvironment(),
            LoggerOf(provider)));
        if (!services.Any(static service => service.ServiceType == typeof(ClientHealthCheck)))
        {
            services.AddSingleton<ClientHealthCheck>().AddHealthChecks()
                .AddCheck<ClientHealthCheck>("etcd", timeout: TimeSpan.FromSeconds(3));
        }
        return services;
    }

    /// <summary>
    /// Runs a hosted service only while this process leads an election. Each term has a new instance in a new scope,
    /// which can inject the term's <see cref="Ownership"/>. The service is stopped before the lease can expire. After
    /// a loss of the leadership or a failure of the service, the process campaigns again.
    /// </summary>
    /// <typeparam name="TService">The service.</typeparam>
    /// <param name="services">The services of the application.</param>
    /// <param name="name">The name of the election, as for <c>etcdctl elect</c>.</param>
    /// <param name="ttl">The lease's time to live, or <see langword="null"/> for that of a default session.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddLeaderService<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService>(
        this IServiceCollection services, string name, TimeSpan? ttl = null)
        where TService : class, IHostedService
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        CheckTtl(ttl);
        // The key keeps the host from starting the service itself.
        object key = new();
        services.AddKeyedScoped<IHostedService, TService>(key);
        services.TryAddScoped<LeaderService.Term>();
        services.TryAddScoped(static provider => provider.GetRequiredService<LeaderService.Term>().Leadership
            ?? throw new InvalidOperationException("only the scope of a leader service has an Ownership"));
        return services.AddSingleton<IHostedService>(provider => new LeaderService(
            provider.GetRequiredService<EtcdClient>(), name, ttl, provider, key, LoggerOf(provider)));
    }

    /// <summary>
    /// Publishes a URL of this process under a lease, from when the host has started until it begins to stop. If the
    /// lease is lost, the URL is published again.
    /// </summary>
    /// <param name="services">The services of the application.</param>
    /// <param name="name">The host name by which clients call the service, such as <c>orders</c>.</param>
    /// <param name="url">The URL at which they reach this process, such as <c>http://10.0.0.7:8080</c>.</param>
    /// <param name="ttl">The lease's time to live, or <see langword="null"/> for that of a default session.</param>
    /// <param name="prefix">The prefix of all registrations.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddEtcdRegistration(
        this IServiceCollection services, string name, string url, TimeSpan? ttl = null, string prefix = "services/")
    {
        if (Uri.CheckHostName(name) != UriHostNameType.Dns)
            throw new ArgumentException($"\"{name}\" is not a host name", nameof(name));
        if (ServiceDirectory.ParseUrl(url) is null)
        {
            throw new ArgumentException(
                $"\"{url}\" is not a URL that clients can call, such as http://10.0.0.7:8080", nameof(url));
        }
        CheckTtl(ttl);
        string folder = $"{LivePrefix.FolderOf(prefix)}{name}/";
        return services.AddSingleton<IHostedService>(provider =>
            new Registration(provider.GetRequiredService<EtcdClient>(), folder, url, ttl, LoggerOf(provider)));
    }

    /// <summary>
    /// Adds .NET's service discovery, and lets it resolve the names of <see cref="AddEtcdRegistration"/>. Endpoints in
    /// the configuration take precedence, and a name without registrations is left to DNS.
    /// </summary>
    /// <param name="services">The services of the application.</param>
    /// <param name="prefix">The prefix of all registrations.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddEtcdServiceEndpointProvider(
        this IServiceCollection services, string prefix = "services/")
    {
        string folder = LivePrefix.FolderOf(prefix);
        // The host loads the directory at its start, so that a first call during a later outage finds the URLs.
        services.AddSingleton<IHostedService>(provider => provider.GetServices<IServiceEndpointProviderFactory>()
            .OfType<ServiceDirectory>().First());
        return services.AddServiceDiscovery().AddSingleton<IServiceEndpointProviderFactory>(provider =>
            new ServiceDirectory(
                provider.GetRequiredService<EtcdClient>(), folder,
                provider.GetRequiredService<IOptions<ServiceDiscoveryOptions>>().Value, LoggerOf(provider)));
    }

    private static void CheckTtl(TimeSpan? ttl) =>
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl ?? TimeSpan.MaxValue, TimeSpan.Zero, nameof(ttl));

    private static ILogger LoggerOf(IServiceProvider provider) => provider.GetRequiredService<ILogger<EtcdClient>>();
}
