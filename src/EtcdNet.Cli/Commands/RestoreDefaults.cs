using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Completes the flags of a restore with the settings of a server that starts with the same configuration file, or in
/// the same environment, as in a container. With the built-in defaults, that server would miss the restored directory,
/// or each member would become a cluster of its own.
/// </summary>
internal static class RestoreDefaults
{
    private const string Cluster = "initial-cluster";
    private const string Token = "initial-cluster-token";
    private const string PeerUrls = "initial-advertise-peer-urls";

    /// <summary>Sets missing flags. If <c>--initial-cluster</c> is given, only flags describe the cluster.</summary>
    /// <exception cref="ConfigurationException">The server's settings are invalid or not sufficient.</exception>
    public static void Apply(FlagValues flags, IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        string target = flags.Text("data-dir");
        if (flags.IsGiven(Cluster) && !flags.IsGiven(Token) && environment.ContainsKey("ETCD_INITIAL_CLUSTER_TOKEN"))
            log.Warning($"ETCD_INITIAL_CLUSTER_TOKEN is not used with --{Cluster}; restore all members the same way");
        if (target.Length > 0 && flags.IsGiven(Cluster))
            return;
        FlagValues server = ReadServer(environment);
        // If the environment describes the server only in part, the rest may be on the server's command line.
        ValueOrigin directory = server.Origin("data-dir");
        if (target.Length == 0 && directory.Source == ValueSource.Variable
            && (directory.Name != "ETCD_DATA_DIR" || !server.IsGiven(Cluster)))
        {
            throw new ConfigurationException(
                $"--data-dir is required because {directory} is set. For a member of a cluster, also set --name, "
                + $"--{Cluster} and --{PeerUrls}",
                exitCode: 2);
        }
        bool isForServer = target.Length == 0 || MemberSettings.IsDataDirectory(server, target);
        if (isForServer)
            Inherit(flags, server, log, "data-dir", "wal-dir");
        if (flags.IsGiven(Cluster))
            return;
        if (FindDiscovery(server) is { } discovery)
            throw ClusterRequired($"the server finds its peers by discovery ({server.Origin(discovery)})");
        var members = server.IsGiven(Cluster) ? InitialCluster.Parse(server.Text(Cluster)).Members : null;
        // A copy for a test must not get the identity of a running member, and a replacement must not lose it.
        if (!isForServer && members is { Count: > 1 })
        {
            throw ClusterRequired(
                $"{server.Origin(Cluster)} lists several members, but {target} may not be for one of them");
        }
        if (isForServer)
            InheritCluster(flags, server, log);
    }

    /// <summary>Sets each missing flag from a configuration file.</summary>
    /// <exception cref="ConfigurationException">The file's settings are not sufficient.</exception>
    public static void Apply(FlagValues flags, MemberSettings settings, ILogger log)
    {
        settings.CompleteDirectories(flags);
        if (!settings.IsDataDirectory(flags.Text("data-dir")))
        {
            log.With(("config-file", settings.File), ("data-dir", flags.Text("data-dir"))).Warning(
                "the configuration file names another data directory; change it, or the server will not use this data");
        }
        if (!flags.IsGiven(Cluster))
        {
            if (settings.Values.Text("etcdnet-role").Trim().Equals("replica", StringComparison.OrdinalIgnoreCase))
            {
                throw CommandArguments.Wrong($"{settings.File} is the configuration of a replica, but a restore "
                    + "creates voters. Restore only the voters, or see \"Use a replica as a standby\" in "
                    + "docs/operations/topologies.md");
            }
            if (FindDiscovery(settings.Values) is { } discovery)
            {
                throw CommandArguments.Wrong($"--{Cluster} is required because the server finds its peers by "
                    + $"discovery ({discovery} in {settings.File}). List all members as NAME=PEER_URL, with commas");
            }
            if (settings.HasJoin && !JoinReader.HasListForRestore(settings.Values))
            {
                throw CommandArguments.Wrong($"--{Cluster} is required because {settings.File} sets etcdnet-join, "
                    + $"but no {Cluster} with the same members. Restore only one member, with --{Cluster} "
                    + "NAME=PEER_URL, and start the others empty; or correct both lists on all members");
            }
        }
        InheritCluster(flags, settings.Values, log);
    }

    private static string? FindDiscovery(FlagValues server) =>
        Array.Find(["discovery", "discovery-srv", "discovery-token"], name => server.Text(name).Length > 0);

    private static void InheritCluster(FlagValues flags, FlagValues server, ILogger log)
    {
        Inherit(flags, server, log, "name", Cluster, Token, PeerUrls);
        var members = flags.IsGiven(Cluster) ? InitialCluster.Parse(flags.Text(Cluster)).Members : null;
        if (!flags.IsGiven(PeerUrls) && members?.GetValueOrDefault(flags.Text("name")) is { } listed)
            flags.Set(flags.Find(PeerUrls)!, string.Join(',', listed));
        // Like the server, derive a single-member cluster from the inherited name and URLs.
        if (members is null && Array.Exists(["name", PeerUrls], name => IsInherited(flags, name)))
        {
            IEnumerable<string> pairs = flags.Urls(PeerUrls).Select(url => $"{flags.Text("name")}={url}");
            flags.Set(flags.Find(Cluster)!, string.Join(',', pairs));
        }
    }

    private static FlagValues ReadServer(IReadOnlyDictionary<string, string> environment)
    {
        var loader = new ConfigurationLoader(new FlagValues(), environment, Serilog.Core.Logger.None);
        try
        {
            return loader.Read();
        }
        catch (ConfigurationException error)
        {
            throw ClusterRequired($"the server's settings in the environment are invalid ({error.Message})");
        }
    }

    private static void Inherit(FlagValues flags, FlagValues server, ILogger log, params string[] names)
    {
        foreach (string name in names.Where(name => server.IsGiven(name) && server.Text(name).Length > 0))
        {
            if (flags.IsGiven(name) && flags.Text(name).Length > 0)
                continue;
            flags.Set(flags.Find(name)!, server.Text(name), server.Origin(name));
            log.With(("flag-name", name), ("source", server.Origin(name).ToString()))
                .Information("using the server's setting");
        }
    }

    private static bool IsInherited(FlagValues flags, string name) =>
        flags.Origin(name).Source is ValueSource.Variable or ValueSource.File;

    private static ConfigurationException ClusterRequired(string reason) => new(
        $"--{Cluster} is required because {reason}. For a member of a cluster, also set --name and --{PeerUrls}; "
        + $"for a separate copy, use --{Cluster} default=http://localhost:2380",
        exitCode: 2);
}
