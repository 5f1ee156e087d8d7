using System.Net;
using System.Net.Security;
using EtcdNet.Cli.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Cli.Migration;

/// <summary>Detects v2 data through the v2 API. Only the import finds v2 data that no member serves.</summary>
internal static class V2DataProbe
{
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
        SslClientAuthenticationOptions tls = ClientTls.Load(options);
        using var limit = new CancellationTokenSource(
            TimeSpan.FromSeconds(Math.Clamp(options.RequestTimeout.TotalSeconds, 1, 3600)));
        // Only a listing of keys can exceed the size limit.
        return await HttpProbe.AskAsync(url, tls, "/v2/keys/", ShowsData, limit.Token, ifTooLarge: true)
            .ConfigureAwait(false);
    }

    private static bool ShowsData(HttpResponseMessage response, string body) =>
        response.StatusCode == HttpStatusCode.Unauthorized
        || (response.IsSuccessStatusCode && body.Contains("\"nodes\":[{", StringComparison.Ordinal));
}
