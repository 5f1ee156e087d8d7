using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Reads the discovery flags, and rejects more than one bootstrap method.</summary>
public static class DiscoveryReader
{
    private const string Section = "discovery-config.";
    private const string Prefix = "discovery-";

    /// <summary>Returns the v3 discovery settings, or null if discovery is not used.</summary>
    /// <exception cref="ConfigurationException">The flags conflict or are invalid.</exception>
    public static DiscoveryOptions? Read(FlagValues values)
    {
        IReadOnlyList<string> endpoints = values.List("discovery-endpoints");
        string token = values.Text("discovery-token");
        if (new[] { values.IsGiven("initial-cluster") && values.Text("initial-cluster").Length > 0, values.Text("discovery").Length > 0, values.Text("discovery-srv").Length > 0, endpoints.Count > 0 }.Count(static set => set) > 1)
            throw new ConfigurationException("multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\", \"discovery-endpoints\" or \"discovery-srv\"");
        if (token.Length > 0 != endpoints.Count > 0)
            throw new ConfigurationException("both --discovery-token and --discovery-endpoints must be set");
        if (endpoints.Count == 0)
            return null;
        return new DiscoveryOptions(token, new ClientReader(values, Prefix).Read("request-timeout"));
    }

    /// <summary>Rejects v2 discovery, unless the member has data and therefore ignores it.</summary>
    /// <exception cref="ConfigurationException">A new member uses v2 discovery.</exception>
    public static void Validate(EtcdOptions options)
    {
        if (options.OldDiscoveryUrl.Length > 0 && !DataDirectoryProbe.IsIn(options.DataDir))
            throw new ConfigurationException("--discovery (v2 discovery) is not supported; use --discovery-token and --discovery-endpoints, or --initial-cluster");
    }

    /// <summary>Warns about discovery settings that have no effect.</summary>
    public static void WarnAboutUnused(FlagValues values, DiscoveryOptions? options, ILogger log)
    {
        string[] given = [.. values.Given.Where(name => FlagTable.ByName[name].YamlPath?.StartsWith(Section, StringComparison.Ordinal) == true
            && !FlagCheck.IsDefault(FlagTable.ByName[name], values.Text(name))).Order(StringComparer.Ordinal)];
        if (options is null)
        {
            if (given.Length > 0)
                log.With(("flags", given)).Warning("discovery settings have no effect without --discovery-endpoints and --discovery-token");
            return;
        }
        if (new ClientReader(values, Prefix).WantsTls && options.Endpoints.FirstOrDefault(static endpoint => !endpoint.IsTls) is { } plain)
            log.With(("endpoint", plain.Text)).Warning("connecting to the discovery endpoint without TLS because its URL says so; use https:// to apply the TLS settings");
        if (options.User.Length > 0 && options.Password.Length == 0)
            log.With(("user", options.User)).Warning("--discovery-user has no password; requests to the discovery service are sent without authentication");
    }
}
