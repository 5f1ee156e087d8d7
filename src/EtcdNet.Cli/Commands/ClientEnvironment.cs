using EtcdNet.AspNetCore.Common;
using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.AspNetCore.Logging;
using EtcdNet.Cli.Commands.Etcdctl;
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

    /// <summary>
    /// Sets the flags that select the output. Except in a link, the command line takes precedence, and a format that
    /// the command lacks is ignored.
    /// </summary>
    public static void ReadOutput(CommandCall call)
    {
        foreach (Flag flag in s_outputFlags.Select(call.Flags.Find).OfType<Flag>())
        {
            if (call.Terminal.Environment.GetValueOrDefault(VariableOf(flag)) is not { Length: > 0 } text
                || (flag.Name == "cluster" && !call.Name.StartsWith("endpoint ", StringComparison.Ordinal)))
                continue;
            bool isChosen = call.Flags.IsGiven(flag.Name)
                || (flag.Name == "write-out" && call.Flags.IsGiven("print-value-only"));
            if (call.IsLink || (!isChosen && text != "simple"))
                Set(call, flag, text, ignoresInvalid: !call.IsLink || flag.Name != "write-out");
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
                Set(call, flag, text, ignoresInvalid: call.IsLink && flag.Kind == FlagKind.Duration);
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

    private static void Set(CommandCall call, Flag flag, string text, bool ignoresInvalid)
    {
        string variable = VariableOf(flag);
        if (call.Flags.IsGiven(flag.Name))
        {
            throw call.Wrong(
                $"{variable} is set, and --{flag.Name} is given: unset the variable or leave out the flag",
                $"conflicting environment variable is shadowed by corresponding command-line flag: {variable}", 1);
        }
        string? error = FlagCheck.Error(flag, text);
        if (error is null)
            call.Flags.Set(flag, text);
        else if (ignoresInvalid)
            call.Warn($"ignoring {variable}={text}: {error}");
        else if (call.IsLink)
            throw EtcdctlErrors.InvalidValue(flag, text, error);
        else
            throw CommandArguments.Wrong($"invalid value \"{text}\" for {variable}: {error}");
    }
}
