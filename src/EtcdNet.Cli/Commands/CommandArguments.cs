using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Parses a command's arguments as etcd's tools do. Flags and positional arguments can be mixed, a value follows
/// <c>=</c> or is the next argument, and everything after <c>--</c> is positional.
/// </summary>
internal static class CommandArguments
{
    /// <summary>Parses the arguments and stores the flag values.</summary>
    /// <returns>The positional arguments; null if help was requested.</returns>
    /// <exception cref="ConfigurationException">The arguments are invalid.</exception>
    public static IReadOnlyList<string>? Read(
        Command command, IReadOnlyList<string> arguments, FlagValues values, Dialect? dialect = null)
    {
        dialect ??= Dialect.Own;
        if (command.TakesServerFlags)
            return ReadAsServer(arguments, values);
        var words = new List<string>();
        for (int i = 0; i < arguments.Count; i++)
        {
            string argument = arguments[i];
            if (argument == "--")
            {
                if (command.TakesTrailingArguments && words.Count == 0)
                    return [.. arguments.Skip(i + 1)];
                words.AddRange(arguments.Skip(command.KeepsSeparator ? i : i + 1));
                break;
            }
            if (argument.Length < 2 || argument[0] != '-')
            {
                words.Add(argument);
                continue;
            }
            string[] parts = Split(argument, command.FlagsByName.ContainsKey);
            if (parts[0] is "help" or "h")
                return null;
            Flag flag = command.FlagsByName.GetValueOrDefault(parts[0])
                ?? throw dialect.Error(Unknown(command, parts[0]), EtcdctlErrors.UnknownFlag(argument));
            if (parts.Length == 1 && !flag.IsSwitch && ++i == arguments.Count)
            {
                string message = $"flag needs an argument: {argument}";
                throw dialect.Error(Wrong(message), new(1, message));
            }
            string text = parts.Length == 2 ? parts[1] : flag.IsSwitch ? "true" : arguments[i];
            Set(command, values, flag, text, dialect);
        }
        return dialect.CheckWords(command, words);
    }

    /// <summary>Checks the positional arguments against the command's definition.</summary>
    public static IReadOnlyList<string> CheckWords(Command command, List<string> words)
    {
        bool isKnown = command.WordChoices.Count == 0 || words.All(command.WordChoices.Contains);
        bool hasRightCount = words.Count >= command.WordCount && words.Count <= command.WordCountMax;
        // An argument of a user command may be a misplaced password.
        bool isShown = words.Count > 0 && !command.Name.StartsWith("user ", StringComparison.Ordinal);
        return hasRightCount && isKnown ? words : throw Wrong(command.WordCountMax == 0
            ? $"{command.Name} takes no arguments besides flags, but there is \"{words[0]}\""
            : $"{command.Name} needs {command.Words}{(isShown ? $", not {string.Join(' ', words)}" : "")}");
    }

    /// <summary>Uses the server's parser, so that the command accepts exactly what the server accepts.</summary>
    private static IReadOnlyList<string>? ReadAsServer(IReadOnlyList<string> arguments, FlagValues values)
    {
        if (arguments.Any(static argument => argument is "-h" or "-help" or "--help"))
            return null;
        ArgumentParser.Parse(arguments, values);
        return [];
    }

    /// <summary>Returns a flag's name and any attached value, as in <c>--rev=1</c> and <c>-wjson</c>.</summary>
    public static string[] Split(string argument, Func<string, bool> isKnown)
    {
        bool isLong = argument.StartsWith("--", StringComparison.Ordinal);
        string[] parts = argument[(isLong ? 2 : 1)..].Split('=', 2);
        return !isLong && parts[0] is ['w', _, ..] && !isKnown(parts[0]) ? ["w", argument[2..]] : parts;
    }

    private static void Set(Command command, FlagValues values, Flag flag, string text, Dialect dialect)
    {
        if (FlagCheck.Error(flag, text) is { } error)
        {
            throw dialect.Error(Wrong($"invalid argument \"{text}\" for --{flag.Name}: {error}"),
                EtcdctlErrors.InvalidValue(flag, text, error));
        }
        bool isRepeated = flag.Kind == FlagKind.List && values.IsGiven(flag.Name);
        if (isRepeated && command.RejectsRepeatedLists)
            throw Wrong($"--{flag.Name} is repeated; give it once, with commas between the values");
        bool isMerged = isRepeated && command.MergesRepeatedEndpoints && flag.Name == "endpoints";
        values.Set(flag, isMerged ? $"{values.Text(flag.Name)},{text}" : text);
    }

    private static ConfigurationException Unknown(Command command, string name) => Wrong(
        $"unknown flag: --{name}{DidYouMean.Hint(name, command.Flags.Select(static flag => flag.Name), "--")}"
        + (command.Words.Contains("COMMAND", StringComparison.Ordinal) ? "\nPut -- before a COMMAND with flags." : ""));

    /// <summary>Returns the error for an invalid command line.</summary>
    public static ConfigurationException Wrong(string message) => new(message, exitCode: 2);
}
