using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>Validates the server flags that a local cluster passes to all of its members.</summary>
internal static class MemberFlags
{
    /// <summary>Parses the flags as the server does.</summary>
    /// <exception cref="ConfigurationException">A flag is invalid, or cannot be shared by the members.</exception>
    public static FlagValues Read(IReadOnlyList<string> arguments)
    {
        var values = new FlagValues();
        bool wantsHelp;
        try
        {
            wantsHelp = ArgumentParser.Parse(arguments, values);
        }
        catch (ConfigurationException error)
        {
            throw Wrong($"in the server flags after --: {error.Message}");
        }
        if (wantsHelp)
            throw Wrong("'etcdnet --help' lists the server flags that can follow --");
        foreach (string name in values.Given)
        {
            if (Conflict(name) is { } reason)
                throw Wrong($"--{name} cannot be passed to the members: {reason}");
        }
        return values;
    }

    private static string? Conflict(string name) => name switch
    {
        "data-dir" => "put it before -- to choose the directory of the cluster",
        "name" or "log-outputs" or "log-output" => "local-cluster sets it for each member",
        "listen-client-urls" or "advertise-client-urls" or "listen-peer-urls" or "initial-advertise-peer-urls" =>
            "local-cluster sets it for each member; use --port before -- to choose the ports",
        "wal-dir" or "listen-client-http-urls" or "listen-metrics-urls" => "the members cannot share one value",
        "etcdnet-role" => "use --replicas before -- to add replicas",
        "config-file" => "it would replace the flags that local-cluster sets",
        "version" => "they would exit immediately",
        "force-new-cluster" => "each would form a cluster of its own",
        _ when name.StartsWith("initial-cluster", StringComparison.Ordinal)
            || name.StartsWith("discovery", StringComparison.Ordinal) => "local-cluster bootstraps the cluster",
        _ => null,
    };

    private static ConfigurationException Wrong(string message) => new(message, exitCode: 2);
}
