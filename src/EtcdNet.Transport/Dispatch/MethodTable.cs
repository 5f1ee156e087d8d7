using System.Collections.Frozen;
using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Maps a path to its method and Grpc.AspNetCore endpoint. Paths must match exactly, whereas the routing middleware
/// ignores letter case and a trailing slash.
/// </summary>
internal sealed class MethodTable
{
    private readonly FrozenDictionary<string, (GrpcMethod Method, RequestDelegate Endpoint)> _methods;
    private readonly FrozenSet<string> _services;

    /// <param name="methods">The methods, with unique paths.</param>
    /// <param name="services">
    /// Must contain Grpc.AspNetCore and a <see cref="MethodProvider"/> for the same methods.
    /// </param>
    public MethodTable(IReadOnlyList<GrpcMethod> methods, IServiceProvider services)
    {
        var endpoints = new Endpoints(services);
        if (methods.Count > 0)
            endpoints.MapGrpcService<GrpcCall>();
        Dictionary<string, RequestDelegate> delegates = endpoints.DataSources.SelectMany(static source => source.Endpoints).Cast<RouteEndpoint>()
            .ToDictionary(static endpoint => endpoint.RoutePattern.RawText!, static endpoint => endpoint.RequestDelegate!, StringComparer.Ordinal);
        _methods = methods.ToFrozenDictionary(
            static method => method.Path, method => (method, delegates[method.Path]), StringComparer.Ordinal);
        _services = methods.Select(static method => method.Service).ToFrozenSet(StringComparer.Ordinal);
    }

    /// <summary>Finds a method and its endpoint.</summary>
    public bool TryFind(
        string path, bool allowsUrl, [NotNullWhen(true)] out GrpcMethod? method,
        [NotNullWhen(true)] out RequestDelegate? endpoint)
    {
        // On its shared TLS port, etcd reads the path as a URL.
        bool found = _methods.TryGetValue(path, out (GrpcMethod Method, RequestDelegate Endpoint) row)
            || (allowsUrl && _methods.TryGetValue(Uri.UnescapeDataString(path.Split('?', 2)[0]), out row));
        (method, endpoint) = row;
        return found;
    }

    /// <summary>Returns grpc-go's status for a path that is not in the table.</summary>
    public Status UnimplementedStatus(string path)
    {
        int slash = path.LastIndexOf('/');
        string service = slash > 0 ? path[1..slash] : "";
        if (slash <= 0)
            return new Status(StatusCode.Unimplemented, $"malformed method name: \"{ClientText.Shorten(path)}\"");
        return new Status(StatusCode.Unimplemented, _services.Contains(service)
            ? $"unknown method {ClientText.Shorten(path[(slash + 1)..])} for service {service}"
            : $"unknown service {ClientText.Shorten(service)}");
    }

    private sealed class Endpoints(IServiceProvider services) : IEndpointRouteBuilder
    {
        public IServiceProvider ServiceProvider => services;

        public ICollection<EndpointDataSource> DataSources { get; } = [];

        public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(services);
    }
}
