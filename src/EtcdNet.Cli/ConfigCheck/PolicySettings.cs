using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Policies;
using EtcdNet.Hosting.Policies;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Shows the quotas of a policy file, with every character of their prefixes visible.</summary>
internal static class PolicySettings
{
    /// <summary>Returns a setting for each quota, and logs the warnings that the server would log.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public static Setting[] Read(string path, ILogger log)
    {
        if (path.Length == 0)
            return [];
        Policy policy = PolicyParser.Read(path);
        PolicyWarnings.Log(policy, log);
        return [.. policy.Quotas.Select(quota => new Setting(
            $"quota {TerminalText.Quote(quota.Prefix)}", $"bytes: {Text(quota.Bytes)}, keys: {Text(quota.Keys)}",
            new ValueOrigin(ValueSource.File, path)))];
    }

    private static string Text(long limit) => limit == Policy.Unlimited ? "unlimited" : $"{limit}";
}
