using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>
/// Resolves names from one copy of all registrations. Service discovery drops the providers of idle names, so a copy
/// for each name would not last through an outage.
/// </summary>
internal sealed class ServiceDirectory : IServiceEndpointProviderFactory, IHostedService, IDisposable
{
    private readonly ServiceDiscoveryOptions _options;
    private readonly LivePrefix _keys;
    private readonly Task _started;
    private Snapshot _current = new([]);

    public ServiceDirectory(EtcdClient client, string prefix, ServiceDiscoveryOptions options, ILogger logger)
    {
        _options = options;
        _keys = new LivePrefix(
            client, prefix, keys => Interlocked.Exchange(ref _current, new(keys)).Replaced.OnReload(), logger);
        _started = _keys.StartAsync(optional: true);
    }

    /// <summary>Returns null unless the text is a URL with a host that others can dial.</summary>
    public static Uri? ParseUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Host is not ("" or "0.0.0.0" or "[::]")
        && url.Port != 0 ? url : null;

    public bool TryCreateProvider(
        ServiceEndpointQuery query, [NotNullWhen(true)] out IServiceEndpointProvider? provider) =>
        (provider = query.EndpointName is null ? new Provider(this, query) : null) is not null;

    public Task StartAsync(CancellationToken cancellationToken) => _started.WaitAsync(cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _keys.Dispose();

    private sealed class Snapshot(IEnumerable<(string Key, string Value)> keys)
    {
        public ILookup<string, string> Urls { get; } = keys.ToLookup(
            static entry => entry.Key.Split('/')[0], static entry => entry.Value, StringComparer.OrdinalIgnoreCase);

        public ConfigurationReloadToken Replaced { get; } = new();
    }

    private sealed class Provider(ServiceDirectory directory, ServiceEndpointQuery query) : IServiceEndpointProvider
    {
        public async ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken)
        {
            // An earlier provider, such as the configuration, takes precedence.
            if (endpoints.Endpoints.Count > 0)
                return;
            await directory._started.WaitAsync(cancellationToken).ConfigureAwait(false);
            Snapshot snapshot = Volatile.Read(ref directory._current);
            endpoints.AddChangeToken(snapshot.Replaced);
            // A URL has two keys until the lease of its previous registration expires.
            Uri[] urls = [.. snapshot.Urls[query.ServiceName].Distinct().Select(ParseUrl).OfType<Uri>()];
            if (query.IncludedSchemes.Count > 0 || !directory._options.AllowAllSchemes)
            {
                string? preferred = directory._options.ApplyAllowedSchemes(query.IncludedSchemes)
                    .FirstOrDefault(scheme => urls.Any(url => url.Scheme == scheme));
                urls = Array.FindAll(urls, url => url.Scheme == preferred);
            }
            foreach (Uri url in urls)
                endpoints.Endpoints.Add(ServiceEndpoint.Create(new UriEndPoint(url)));
        }

        public ValueTask DisposeAsync() => default;
    }
}
