namespace EtcdNet.Configuration.Flags;

/// <summary>
/// Parses a command line as Go's flag package does. A flag has one or two dashes. Its value follows <c>=</c> or is the
/// next argument, but a boolean's value must follow <c>=</c>. Flags end at <c>--</c> or the first positional argument.
/// </summary>
public static class ArgumentParser
{
    /// <summary>Parses <paramref name="args"/>, without the program name, into <paramref name="values"/>.</summary>
    /// <returns>True if help was requested, in which case parsing stops.</returns>
    /// <exception cref="ConfigurationException">
    /// A flag is invalid (Go's message, exit code 2), or there is a positional argument (exit code 1).
    /// </exception>
    public static bool Parse(IReadOnlyList<string> args, FlagValues values)
    {
        bool followsSecret = false;
        for (var i = 0; i < args.Count; i++)
        {
            var argument = args[i];
            if (argument is "--" or "-" or "" || argument[0] != '-')
            {
                var word = argument == "--" ? (i + 1 < args.Count ? args[i + 1] : null) : argument;
                // A secret with a space becomes two arguments.
                word = word is not null && (followsSecret || word.Contains('@')) ? Redactor.Hidden : word;
                return word is null ? false : throw new ConfigurationException($"\"{word}\" is not a valid command line flag");
            }
            var body = argument.AsSpan(argument.StartsWith("--", StringComparison.Ordinal) ? 2 : 1);
            if (body.IsEmpty || body[0] is '-' or '=') throw Usage($"bad flag syntax: {argument.Split('=')[0]}");
            var equals = body.IndexOf('=');
            var name = (equals < 0 ? body : body[..equals]).ToString();
            if (name is "help" or "h" && equals < 0) return true;
            var flag = values.Find(name) ?? throw Usage($"flag provided but not defined: -{name}{DidYouMean.Hint(name, FlagTable.ByName.Keys, "--")}");
            string text;
            if (equals >= 0) text = body[(equals + 1)..].ToString();
            else if (flag.IsSwitch) text = "true";
            else if (++i < args.Count) text = args[i];
            else throw Usage($"flag needs an argument: -{name}");
            Set(flag, text, values);
            followsSecret = Redactor.IsSecret(flag);
        }
        return false;
    }

    private static void Set(Flag flag, string text, FlagValues values)
    {
        if (FlagCheck.Error(flag, text) is { } error)
        {
            throw Usage(Redactor.Of(flag.Kind == FlagKind.Bool
                ? $"invalid boolean value \"{text}\" for -{flag.Name}: {error}"
                : $"invalid value \"{Redactor.Of(flag, text)}\" for flag -{flag.Name}: {error}"));
        }
        values.Set(flag, text);
    }

    private static ConfigurationException Usage(string message) => new(message, exitCode: 2);
}
