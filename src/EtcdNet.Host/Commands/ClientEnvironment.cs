using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Logging;
using Serilog;

namespace EtcdNet.Host.Commands;

/// <summary>Reads <c>ETCDCTL_*</c> variables with the rules of etcdctl.</summary>
internal static class ClientEnvironment
{
    private const string Prefix = "ETCDCTL_";
    private const string DaemonPrefix = "ETCD_";

    // These select etcdctl's API version and output format. They do not affect the connection, so they are ignored.
    private static readonly string[] s_ignoredVariables = [Prefix + "API", Prefix + "WRITE_OUT"];

    /// <summary>Returns the name of a flag's variable.</summary>
    public static string VariableOf(Flag flag) => Prefix + flag.EnvironmentName[DaemonPrefix.Length..];

    /// <summary>Sets a command's flags from the environment.</summary>
    /// <exception cref="ConfigurationException">
    /// A value is wrong, or a flag was given on the command line too.
    /// </exception>
    public static void Read(IReadOnlyDictionary<string, string> environment, FlagValues values, IEnumerable<Flag> flags, ILogger log)
    {
        Dictionary<string, Flag> byVariable = flags.ToDictionary(VariableOf);
        foreach ((string variable, string text) in environment.Where(static pair => pair.Key.StartsWith(Prefix, StringComparison.Ordinal) && !s_ignoredVariables.Contains(pair.Key) && pair.Value.Length > 0))
        {
            if (!byVariable.TryGetValue(variable, out Flag? flag))
                log.With(("environment-variable", variable)).Warning("unrecognized environment variable");
            else if (values.IsGiven(flag.Name))
                throw new ConfigurationException($"{variable} is set, and --{flag.Name} is given: unset the variable or leave out the flag", exitCode: 2);
            else if (FlagCheck.Error(flag, text) is { } error)
                throw new ConfigurationException($"invalid value \"{text}\" for {variable}: {error}", exitCode: 2);
            else
                values.Set(flag, text);
        }
    }
}
