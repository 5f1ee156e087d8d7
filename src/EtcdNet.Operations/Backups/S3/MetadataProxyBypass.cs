using System.Net;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Keeps requests for instance and container credentials away from <c>HTTP_PROXY</c>. The SDK sends them through the
/// default proxy, which would see the authorization token and could return the credentials of its own machine.
/// </summary>
internal sealed class MetadataProxyBypass(IWebProxy proxy, Uri[] services) : IWebProxy
{
    private static readonly string[] s_standardServices =
        ["http://169.254.169.254", "http://[fd00:ec2::254]", "http://169.254.170.2"];

    /// <inheritdoc/>
    public ICredentials? Credentials
    {
        get => proxy.Credentials;
        set => proxy.Credentials = value;
    }

    /// <summary>Wraps the default proxy of the process, if it would be used for one of the services.</summary>
    /// <param name="configured">The URLs of credential services at other than the standard addresses.</param>
    public static void Install(params string?[] configured) =>
        HttpClient.DefaultProxy = Wrap(HttpClient.DefaultProxy, configured);

    /// <summary>Returns a proxy that the standard and the configured credential services bypass.</summary>
    public static IWebProxy Wrap(IWebProxy proxy, params string?[] configured)
    {
        Uri[] proxied =
        [
            .. configured.Concat(s_standardServices)
                .Select(static text => Uri.TryCreate(text, UriKind.Absolute, out Uri? url) ? url : null).OfType<Uri>()
                .Where(url => !proxy.IsBypassed(url) && proxy.GetProxy(url) is not null),
        ];
        return proxied.Length > 0 ? new MetadataProxyBypass(proxy, proxied) : proxy;
    }

    /// <inheritdoc/>
    public Uri? GetProxy(Uri destination) => IsService(destination) ? null : proxy.GetProxy(destination);

    /// <inheritdoc/>
    public bool IsBypassed(Uri host) => IsService(host) || proxy.IsBypassed(host);

    private bool IsService(Uri url) => services.Any(service => service.Host == url.Host && service.Port == url.Port);
}
