using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Auth;
using Serilog;

namespace EtcdNet.Embedded.Running;

/// <summary>
/// Converts a member's resolved options to the daemon's options with the daemon's own parser. It ignores environment
/// variables, which belong to the application.
/// </summary>
internal static class MemberConfiguration
{
    private const string LogIsTheApplications = "the member logs to " + nameof(EtcdMemberOptions.LoggerFactory);

    /// <summary>
    /// The flags that an embedded member rejects, each with the reason for the error message. Such a flag either
    /// affects the whole process or is replaced by a member option.
    /// </summary>
    private static readonly Dictionary<string, string> s_refused = new(StringComparer.Ordinal)
    {
        ["name"] = "use " + nameof(EtcdMemberOptions.Name),
        ["data-dir"] = "use " + nameof(EtcdMemberOptions.DataDirectory),
        ["config-file"] = "pass its settings as options",
        ["version"] = "it would stop the member",
        ["memory-mlock"] = "it would lock the memory of the whole application",
        ["log-outputs"] = LogIsTheApplications,
        ["log-format"] = LogIsTheApplications,
        ["enable-log-rotation"] = LogIsTheApplications,
        ["log-rotation-config-json"] = LogIsTheApplications,
    };

    private static readonly Dictionary<string, string> s_noVariables = [];

    /// <exception cref="ConfigurationException">The configuration is invalid.</exception>
    public static EtcdOptions Load(ResolvedMemberOptions plan, ILogger log)
    {
        var values = new FlagValues();
        foreach ((string name, string value) in plan.OwnFlags)
        {
            string bare = name.Trim().TrimStart('-');
            if (values.Find(bare) is { } flag && s_refused.TryGetValue(flag.ReplacedBy ?? flag.Name, out string? reason))
                throw new ConfigurationException($"the flag {bare} is not supported: {reason}");
            ArgumentParser.Parse([$"--{bare}={value}"], values);
        }
        ArgumentParser.Parse([.. plan.Arguments()], values);
        RootAccount? root = plan.RootPassword switch
        {
            null => null,
            "" => throw new ConfigurationException($"{nameof(plan.RootPassword)} is empty"),
            string password => RootReader.Create(user: "", password, nameof(plan.RootPassword)),
        };
        EtcdOptions options = new ConfigurationLoader(values, s_noVariables, log) { Root = root }.Load();
        // The generated flag of a sole member changes with its port, so it does not identify another cluster.
        return plan.StartsAlone ? options with { NamesInitialCluster = false } : options;
    }
}
