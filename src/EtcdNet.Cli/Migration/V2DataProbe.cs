using System.Net;
using System.Net.Sockets;
using EtcdNet.AspNetCore.Client;
using EtcdNet.AspNetCore.Configuration;
using EtcdNet.AspNetCore.Configuration.Options;
using EtcdNet.AspNetCore.Diagnostics;
using EtcdNet.Peer.Transport;

namespace EtcdNet.Cli.Migration;

/// <summary>Detects v2 data through the v2 API. Only the import finds v2 data that no member serves.</summary>
internal static class V2DataProbe
{
    private const int ResponseBytesMax = 16 << 20;

    /// <summary>Returns whether any member lists v2 keys or requires a v2 login.</summary>
    public static async Task<bool> FindsDataAsync(ClusterReport report, ClientOptions options)
    {
        foreach (MemberReport member in report.Members)
        {
            if (MigrationCluster.Parse(member.Endpoint) is { } url
                && await AskAsync(url, options).ConfigureAwait(false))
            {
                return true;
            }
        }
        return false;
    }

    private static async Task<bool> AskAsync(EtcdUrl url, ClientOptions options)
    {
        var handler = new SocketsHttpHandler
        {
            SslOptions = ClientTls.Load(options),
            UseProxy = false,
            AllowAutoRedirect = false,
            ConnectCallback = BoundDialer.CallbackFor(url),
        };
        using var http = new HttpClient(handler)
        {
            BaseAddress = EndpointAddress.Of(url),
            Timeout = TimeSpan.FromSeconds(Math.Clamp(options.RequestTimeout.TotalSeconds, 1, 3600)),
            MaxResponseContentBufferSize = ResponseBytesMax,
        };
        try
        {
            using HttpResponseMessage response =
                await http.GetAsync(new Uri("/v2/keys/", UriKind.Relative)).ConfigureAwait(false);
            string body = await response.Content.ReadAsStringAsync().ConfigureAwait(false);
            return response.StatusCode == HttpStatusCode.Unauthorized
                || (response.IsSuccessStatusCode && body.Contains("\"nodes\":[{", StringComparison.Ordinal));
        }
        catch (HttpRequestException error)
        {
            // Only a listing of keys can exceed the size limit.
            return error.HttpRequestError == HttpRequestError.ConfigurationLimitExceeded;
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}
