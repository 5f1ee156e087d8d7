using System.Collections;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration.Flags;

/// <summary>Reads <c>ETCD_*</c> variables with etcd's rules.</summary>
public static class EnvironmentReader
{
    private const string Prefix = "ETCD_";

    /// <summary>Returns the environment variables of this process.</summary>
    public static IReadOnlyDictionary<string, string> OfProcess() =>
        Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
            .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "", StringComparer.Ordinal);

    /// <summary>
    /// Adds the environment's settings to <paramref name="values"/>. An unknown variable logs a warning. An empty one
    /// counts as unset, but still conflicts with its flag. Unlike etcd, this does not warn about empty variables, which
    /// are common in Compose files.
    /// </summary>
    /// <exception cref="ConfigurationException">
    /// A value is wrong, or a flag was given on the command line too.
    /// </exception>
    public static void Read(IReadOnlyDictionary<string, string> environment, FlagValues values, ILogger log)
    {
        var onCommandLine = values.Given.ToHashSet(StringComparer.Ordinal);
        foreach (var (variable, text) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (!variable.StartsWith(Prefix, StringComparison.Ordinal) || variable is RootReader.UserVariable
                or RootReader.PasswordVariable or RootReader.PasswordFileVariable)
                continue;
            if (variable == "ETCD_VERSION")
            {
                // Container images set ETCD_VERSION to their version. Treating it as --version would print the version
                // and exit.
                log.With(("environment-variable", variable)).Warning("environment variable is not used: it collides with the flag --version");
                continue;
            }
            var flag = FlagTable.ByEnvironmentName.GetValueOrDefault(variable);
            if (flag is not null && onCommandLine.Contains(flag.Name)) throw Conflict(variable);
            // Other tools may now use the variable of a flag that etcd has removed, so an invalid value in such a
            // variable only logs a warning.
            if (flag is null || (flag.Status == FlagStatus.Removed && text.Length > 0 && FlagCheck.Error(flag, text) is not null))
                log.With(("environment-variable", variable)).Warning("unrecognized environment variable");
            else if (text.Length > 0)
                Set(flag, variable, text, values, log);
        }
    }

    private static void Set(Flag flag, string variable, string text, FlagValues values, ILogger log)
    {
        string shown = Redactor.Of(flag, text);
        if (FlagCheck.Error(flag, text) is { } error)
            throw new ConfigurationException(Redactor.Of($"invalid value \"{shown}\" for {variable}: {error}"));
        values.Set(flag, text, new ValueOrigin(ValueSource.Variable, variable));
        log.With(("variable-name", variable), ("variable-value", shown))
            .Information("recognized and used environment variable");
    }

    private static ConfigurationException Conflict(string variable) =>
        new(variable)
        {
            LogMessage = "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment variable or disable flag)",
            IsFatal = true,
            FieldName = "environment-variable",
        };
}
