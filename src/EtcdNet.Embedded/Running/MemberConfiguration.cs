using EtcdNet.Host.Configuration;
using Serilog;

namespace EtcdNet.Embedded.Running;

/// <summary>From the plan of a member to the daemon's options, by the daemon's own way and without the environment, which is the application's.</summary>
internal static class MemberConfiguration
{
    private const string LogIsTheApplications = "the member logs to " + nameof(EtcdMemberOptions.LoggerFactory);

    /// <summary>Flags that are for a process of its own, or that options stand for.</summary>
    private static readonly Dictionary<string, string> s_refused = new(StringComparer.Ordinal)
    {
        ["name"] = "use " + nameof(EtcdMemberOptions.Name),
        ["data-dir"] = "use " + nameof(EtcdMemberOptions.DataDirectory),
        ["config-file"] = "give its settings as options",
        ["version"] = "it would end the member",
        ["memory-mlock"] = "it would lock the memory of the whole application",
        ["log-outputs"] = LogIsTheApplications,
        ["log-format"] = LogIsTheApplications,
        ["enable-log-rotation"] = LogIsTheApplications,
        ["log-rotation-config-json"] = LogIsTheApplications,
    };

    private static readonly Dictionary<string, string> s_noVariables = [];

    /// <exception cref="ConfigurationException">It cannot be used.</exception>
    public static EtcdOptions Load(MemberPlan plan, ILogger log)
    {
        var values = new FlagValues();
        // The default of the package. A flag of the application overrides it.
        ArgumentParser.Parse(["--etcdnet-transport=kestrel"], values);
        foreach ((string name, string value) in plan.OwnFlags)
        {
            string bare = name.Trim().TrimStart('-');
            if (values.Find(bare) is { } flag && s_refused.TryGetValue(flag.ReplacedBy ?? flag.Name, out string? reason))
                throw new ConfigurationException($"the flag {bare} has no place here: {reason}");
            ArgumentParser.Parse([$"--{bare}={value}"], values);
        }
        ArgumentParser.Parse([.. plan.Arguments()], values);
        return new ConfigurationLoader(values, s_noVariables, log).Load();
    }
}
