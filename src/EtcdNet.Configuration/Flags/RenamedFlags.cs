using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration.Flags;

/// <summary>Handles flags that were given under a deprecated name.</summary>
internal static class RenamedFlags
{
    /// <summary>
    /// Moves the values of deprecated flags to their replacements, and logs a warning for each. If both names are
    /// given, the replacement wins and a second warning says so. (etcd exits in that case.)
    /// </summary>
    public static void Resolve(FlagValues values, ILogger log)
    {
        foreach (string name in values.Given.Order(StringComparer.Ordinal).ToArray())
        {
            if (values.Find(name) is not { ReplacedBy: { } newName } old)
                continue;
            string replacement = old.ReplacementValue is { } value ? $"{newName}={value}" : newName;
            log.With(("flag-name", name), ("use-instead", replacement)).Warning("flag is deprecated");
            ValueOrigin origin = values.Origin(name);
            string text = values.Take(name);
            // A switch that is off, such as --debug=false, does not select a value of its replacement.
            if (old.ReplacementValue is not null && !GoValue.Bool(text))
                continue;
            Flag current = values.Find(newName)!;
            if (!values.IsGiven(newName))
            {
                values.Set(current, old.ReplacementValue ?? text, origin);
                continue;
            }
            log.With(
                    ("used", $"{newName}={Redactor.Of(current, values.Text(newName))}"),
                    ("used-from", values.Origin(newName).ToString()),
                    ("ignored", $"{name}={Redactor.Of(old, text)}"),
                    ("ignored-from", origin.ToString()))
                .Warning("flag is set under both its old and its new name; using the value of the new name");
        }
    }
}
