using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Cli.Commands;

/// <summary>Reads <c>ETCDCTL_*</c> variables with the rules of etcdctl.</summary>
internal static class ClientEnvironment
{
    private const string Prefix = "ETCDCTL_";
    private const string DaemonPrefix = "ETCD_";

    private static readonly string[] s_outputFlags = ["write-out", "hex", "debug", "cluster"];

    private static readonly string[] s_otherVariables =
        ["API", "WRITE_OUT", "HEX", "DEBUG", "CLUSTER", "WATCH_KEY", "WATCH_RANGE_END"];

    /// <summary>Returns the name of a flag's variable.</summary>
    public static string VariableOf(Flag flag) => Prefix + flag.EnvironmentName[DaemonPrefix.Length..];

    /// <summary>Sets the flags that select the output.</summary>
    public static void ReadOutput(CommandCall call)
    {
        foreach (Flag flag in s_outputFlags.Select(call.Flags.Find).OfType<Flag>())
        {
            if (call.Terminal.Environment.GetValueOrDefault(VariableOf(flag)) is not { Length: > 0 } text
                || (flag.Name == "cluster" && !call.Name.StartsWith("endpoint ", StringComparison.Ordinal)))
                continue;
            call.Dialect.ReadVariable(call, flag, text, isForOutput: true);
        }
    }

    /// <summary>Sets the connection flags.</summary>
    /// <exception cref="ConfigurationException">
    /// A value is wrong, or a flag was given on the command line too.
    /// </exception>
    public static void Read(CommandCall call, IEnumerable<Flag> flags, ILogger log)
    {
        Dictionary<string, Flag> byVariable = flags.ToDictionary(VariableOf);
        foreach ((string variable, string text) in call.Terminal.Environment)
        {
            if (!variable.StartsWith(Prefix, StringComparison.Ordinal) || text.Length == 0)
                continue;
            if (byVariable.TryGetValue(variable, out Flag? flag))
                call.Dialect.ReadVariable(call, flag, text, isForOutput: false);
            else if (!s_otherVariables.Contains(variable[Prefix.Length..]))
                log.With(("environment-variable", variable)).Warning("unrecognized environment variable");
        }
        if (!call.Flags.IsGiven("debug") || !call.Flags.Bool("debug"))
            return;
        foreach ((string variable, Flag flag) in byVariable.Where(static pair => pair.Value.Name != "password"))
        {
            string text = Redactor.Of(call.Flags.Text(flag.Name));
            call.Terminal.ErrorStream.WriteLine($"{variable}={(flag.Name == "user" ? text.Split(':')[0] : text)}");
        }
    }

    /// <summary>Sets a flag from its variable, which must not conflict with the command line.</summary>
    public static void Set(CommandCall call, Flag flag, string text, bool ignoresInvalid)
    {
        string variable = VariableOf(flag);
        if (call.Flags.IsGiven(flag.Name))
        {
            throw call.Wrong(
                $"{variable} is set, and --{flag.Name} is given: unset the variable or leave out the flag",
                $"conflicting environment variable is shadowed by corresponding command-line flag: {variable}", 1);
        }
        string? error = FlagCheck.Error(flag, text);
        if (error is not null && !ignoresInvalid)
        {
            throw call.Dialect.Error(CommandArguments.Wrong($"invalid value \"{text}\" for {variable}: {error}"),
                EtcdctlErrors.InvalidValue(flag, text, error));
        }
        if (error is null)
            call.Flags.Set(flag, text);
        else
            call.Warn($"ignoring {variable}={text}: {error}");
    }
}
