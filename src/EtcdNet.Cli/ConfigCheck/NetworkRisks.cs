using System.Net;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds URLs that are exposed without protection, or that other machines cannot reach.</summary>
internal static class NetworkRisks
{
    public static IEnumerable<Finding> Find(EtcdOptions options)
    {
        IReadOnlyList<EtcdUrl> clients = [.. options.ListenClientUrls, .. options.ListenClientHttpUrls];
        return
        [
            .. Plain(clients, "clients", "--cert-file and --key-file"),
            .. Plain(options.ListenPeerUrls, "other members", "--peer-cert-file and --peer-key-file"),
            .. UnauthenticatedPeers(options),
            .. OpenToPages(options, clients),
            .. Unreachable(options.AdvertiseClientUrls, clients, "--advertise-client-urls"),
            .. Unreachable(options.InitialAdvertisePeerUrls, options.ListenPeerUrls, "--initial-advertise-peer-urls"),
            .. LocalListeners(options.AdvertiseClientUrls, clients, "--listen-client-urls", "clients connect to"),
            .. PeerReachability(options),
            .. LocalMembers(options.InitialCluster),
        ];
    }

    private static IEnumerable<Finding> Plain(IEnumerable<EtcdUrl> urls, string who, string flags) =>
        urls.Where(static url => !url.IsTls && !IsLocal(url)).Select(url => Finding.Warning($"{url} serves {who} without TLS; use https, with {flags}"));

    private static IEnumerable<Finding> UnauthenticatedPeers(EtcdOptions options) =>
        options.PeerTls.RequiresCertificate
            ? [] : options.ListenPeerUrls.Where(static url => url.IsTls && !IsLocal(url))
            .Select(static url => Finding.Warning($"{url} accepts any host as a member; set --peer-client-cert-auth and --peer-trusted-ca-file"));

    private static IEnumerable<Finding> OpenToPages(EtcdOptions options, IReadOnlyList<EtcdUrl> clients)
    {
        foreach (string origin in options.Cors.Where(static origin => origin != "*" && !IsOrigin(origin)))
        {
            yield return Finding.Warning(
                $"--cors has {origin}, which matches no page; write an origin in lower case, with the scheme, and "
                + "without a default port or a trailing slash");
        }
        foreach (string host in options.HostWhitelist.Where(static host => new HostString(host).Port is not null))
            yield return Finding.Warning($"--host-whitelist has {host}, which matches no request; omit the port");
        // A page cannot use a client certificate through either wildcard.
        if (clients.All(url => url.IsUnix || (url.IsTls && options.ClientTls.RequiresCertificate)))
            yield break;
        if (options.Cors.Contains("*"))
            yield return Finding.Warning("--cors has *, so any web page can call the member; list the origins instead");
        if (options.HostWhitelist.Contains("*") && clients.Any(static url => !url.IsTls && !url.IsUnix))
        {
            yield return Finding.Warning(
                "--host-whitelist has *, so any web page can call the member through DNS rebinding; remove the "
                + "setting, or list the names instead");
        }
    }

    private static bool IsOrigin(string text) => text == "null"
        || (Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && text == $"{url.Scheme}://{url.Authority}");

    private static IEnumerable<Finding> Unreachable(IReadOnlyList<EtcdUrl> advertised, IEnumerable<EtcdUrl> listening, string flag)
    {
        foreach (EtcdUrl url in advertised.Where(static url => IsUnspecified(url)))
            yield return Finding.Warning(
                $"{flag} has {url}, which is not a connectable address; give the address or name of this machine");
        // Warn only if all advertised URLs are local. A local URL is harmless next to one that others can reach.
        if (advertised.All(static url => IsLocal(url)) && listening.Any(static url => !IsLocal(url)))
            yield return Finding.Warning($"{flag} has only {string.Join(',', advertised)}, which other machines cannot reach, although the server listens for them");
    }

    private static IEnumerable<Finding> PeerReachability(EtcdOptions options)
    {
        const string Flag = "--listen-peer-urls";
        EtcdUrl[] cluster = [.. options.InitialCluster.Members.Values.SelectMany(static urls => urls)];
        if (!options.InitialAdvertisePeerUrls.All(IsLocal))
            return LocalListeners(options.InitialAdvertisePeerUrls, options.ListenPeerUrls, Flag, "members connect to");
        return LocalListeners(cluster, options.ListenPeerUrls, Flag, "--initial-cluster has a member at");
    }

    /// <summary>Finds members that have only local URLs in a cluster that spans several machines.</summary>
    private static IEnumerable<Finding> LocalMembers(InitialCluster cluster)
    {
        string[] local = [.. cluster.Members.Where(static pair => pair.Value.All(IsLocal)).Select(pair => pair.Key)];
        if (local.Length > 0 && local.Length < cluster.Members.Count)
        {
            yield return Finding.Warning(
                $"--initial-cluster has only local URLs for {string.Join(", ", local)}, "
                + "which members on other machines cannot reach");
        }
    }

    /// <summary>
    /// Warns if all listeners accept only local connections, although one of the URLs in <c>used</c> is not local.
    /// </summary>
    private static IEnumerable<Finding> LocalListeners(
        IEnumerable<EtcdUrl> used, IReadOnlyList<EtcdUrl> listening, string flag, string usage)
    {
        if (listening.All(IsLocal) && used.FirstOrDefault(static url => !IsLocal(url)) is { } remote)
        {
            yield return Finding.Warning(
                $"{flag} has only {string.Join(',', listening)}, which other machines cannot reach, but {usage} "
                + $"{remote}; listen on this machine's address or on 0.0.0.0");
        }
    }

    private static bool IsLocal(EtcdUrl url) => url.IsLocal;

    private static bool IsUnspecified(EtcdUrl url) =>
        !url.IsUnix && IPAddress.TryParse(url.Host, out IPAddress? address) && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));
}
