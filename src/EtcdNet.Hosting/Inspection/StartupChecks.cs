using System.Net;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Hosting.Policies;
using EtcdNet.Observability.Logging;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Tls;
using Serilog;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Runs the server's own startup checks, except those that open a port, write a file or contact another machine.
/// </summary>
internal static class StartupChecks
{
    /// <summary>Returns the errors with which the server would exit.</summary>
    public static IEnumerable<string> Find(EtcdOptions options, ILogger log)
    {
        // Disable auto TLS, because it writes certificate files.
        EtcdOptions withoutAuto = options with
        {
            ClientTls = options.ClientTls with { Auto = false },
            PeerTls = options.PeerTls with { Auto = false },
        };
        return
        [
            .. Try(() => CheckJournal(options)),
            .. Try(() => MemberTls.Load(withoutAuto, TimeProvider.System, log)),
            .. Try(() => TokenKeys.Watch(options.Member.AuthToken, TimeProvider.System, log)),
            .. Try(() => CheckDiscoveryFiles(options)),
            .. Try(() => MemberPolicy.Validate(options)),
            .. Try(() => StorageCheck.Run(options.DataDir, options.WalDir, log)),
            .. Try(() => CheckAddresses(options)),
            .. Try(() => CheckMembers(options)),
            .. CheckSockets(options),
        ];
    }

    /// <summary>Returns the message that the server would log before it exits.</summary>
    public static string Describe(ConfigurationException error) =>
        error.FieldName == "error" ? error.Message : $"{error.LogMessage}: {error.Message}";

    /// <summary>Says that the parent directory of a full path is missing; null if it is not.</summary>
    public static string? MissingParent(string path) =>
        WriteAccess.IsParentMissing(path) && Path.GetDirectoryName(path) is var parent && !Path.Exists(parent)
            ? $"its parent directory {parent} does not exist"
            : null;

    /// <summary>Returns all URLs on which a member listens.</summary>
    public static IEnumerable<EtcdUrl> ListenUrls(EtcdOptions options) => options.ListenPeerUrls
        .Concat(options.ListenClientUrls).Concat(options.ListenClientHttpUrls).Concat(options.ListenMetricsUrls);

    private static IEnumerable<string> CheckSockets(EtcdOptions options)
    {
        foreach (EtcdUrl url in ListenUrls(options).Where(static url => url.IsUnix))
        {
            string path = Path.GetFullPath(url.UnixPath);
            string? obstacle = Directory.Exists(path)
                ? $"{path} is a directory"
                : MissingParent(path) ?? WriteAccess.DirectoryObstacle(Path.GetDirectoryName(path) ?? path);
            if (obstacle is not null)
                yield return $"cannot create the socket of {url}: {obstacle}";
        }
    }

    private static void CheckJournal(EtcdOptions options)
    {
        if (options.LogOutputs.Contains(LogOutput.Journal) && JournalSink.Missing(JournalSink.SocketPath) is { } reason)
            throw new ConfigurationException(reason);
    }

    private static void CheckDiscoveryFiles(EtcdOptions options)
    {
        if (options.Discovery is { } service && !DataDirectoryProbe.IsIn(options.DataDir))
            ClientTls.Load(service);
    }

    private static void CheckAddresses(EtcdOptions options)
    {
        HashSet<IPEndPoint> seen = [];
        foreach (EtcdUrl url in ListenUrls(options).Where(url => url.Port > 0 && !options.SocketReusePort))
        {
            if (!seen.Add(new IPEndPoint(url.Address ?? IPAddress.Loopback, url.Port)))
                throw new ConfigurationException($"{url} has the address of another listen URL; use another port");
        }
    }

    /// <summary>Checks the bootstrap flags, unless the member has data and therefore ignores them.</summary>
    private static void CheckMembers(EtcdOptions options)
    {
        if (options is not { Discovery: null, DiscoverySrv: "" } || DataDirectoryProbe.IsIn(options.DataDir))
            return;
        if (options.IsNewCluster)
            options.InitialCluster.VerifyBootstrap(options.Name, options.InitialAdvertisePeerUrls);
        else
            options.InitialCluster.VerifyMembers(options.Name);
    }

    private static IEnumerable<string> Try(Action check)
    {
        try
        {
            check();
            return [];
        }
        catch (ConfigurationException error)
        {
            return [Describe(error)];
        }
        catch (Exception error) when (
            error is DataDirectoryException or WalCorruptedException or IOException or UnauthorizedAccessException)
        {
            return [error.Message];
        }
    }
}
