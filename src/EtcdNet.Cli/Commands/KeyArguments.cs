using System.Globalization;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Configuration.Flags;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>The arguments that select keys, revisions and leases.</summary>
internal static class KeyArguments
{
    /// <summary>The positional arguments.</summary>
    public const string Words = "KEY [RANGE_END]";

    private const string ConsistencyHelp = "Linearizable (l), or serializable (s), which may be stale.";

    /// <summary>The <c>--prefix</c> flag.</summary>
    public static Flag Prefix { get; } =
        Command.Flag("prefix", FlagKind.Bool, "false", "Select all keys that start with KEY.");

    /// <summary>The <c>--from-key</c> flag.</summary>
    public static Flag FromKey { get; } = Command.Switch("from-key", "Select KEY and all keys that sort after it.");

    /// <summary>The <c>--all-keys</c> flag.</summary>
    public static Flag AllKeys { get; } = Command.Switch("all-keys", "Allow the empty prefix, which selects all keys.");

    /// <summary>The <c>--prev-kv</c> flag.</summary>
    public static Flag PreviousValue { get; } = Command.Switch("prev-kv", "Also print the previous keys and values.");

    /// <summary>The <c>--consistency</c> flag.</summary>
    public static Flag Consistency { get; } =
        Command.Flag("consistency", FlagKind.Choice, "l", ConsistencyHelp) with { Choices = ["l", "s"] };

    /// <summary>Returns the range that starts at a positional argument. The end is empty for a single key.</summary>
    public static (ByteString Key, ByteString End) Range(CommandCall call, int first = 0)
    {
        ByteString key = ArgumentEncoding.BytesOf(call, first), zero = ByteString.CopyFromUtf8("\0");
        bool isPrefix = call.Flags.Bool(Prefix.Name);
        bool isOpen = call.Flags.IsGiven(FromKey.Name) && call.Flags.Bool(FromKey.Name);
        if (!isPrefix && !isOpen)
            return (key, ArgumentEncoding.BytesOf(call, first + 1));
        if (isPrefix && isOpen)
        {
            throw call.Wrong("--prefix cannot be combined with --from-key", first > 0
                ? "--from-key and --prefix flags are mutually exclusive"
                : "`--prefix` and `--from-key` cannot be set at the same time, choose one");
        }
        if (call.Words.Count > first + 1)
        {
            string flag = (isPrefix ? Prefix : FromKey).Name;
            throw call.Wrong($"--{flag} cannot be combined with RANGE_END",
                first > 0 ? $"unexpected endkey argument with --{flag} flag"
                : call.Name == "watch" ? "`range_end` and `--prefix` are mutually exclusive"
                : "too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
        }
        return key.IsEmpty ? (zero, zero) : (key, isPrefix ? RangePages.EndOf(key.Span) : zero);
    }

    /// <summary>Rejects an empty prefix without <c>--all-keys</c>, because it may be an empty shell variable.</summary>
    public static void RejectEmptyPrefix(CommandCall call, int index = 0)
    {
        if (call.Words[index].Length == 0 && !call.Flags.Bool(AllKeys.Name))
            call.Safeguard("the empty prefix selects all keys, which needs --all-keys");
    }

    /// <summary>Parses a lease ID. The name is that of the argument, for the error message.</summary>
    public static long Lease(CommandCall call, string text, string name)
    {
        bool isNegative = text.StartsWith('-');
        ReadOnlySpan<char> digits = text.AsSpan(isNegative ? 1 : 0);
        if (!long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long id) || id < 0)
        {
            throw call.Wrong($"{name} must be a hexadecimal lease ID, not \"{text}\"",
                $"bad lease ID {(name == "ID" ? "arg " : "")}({EtcdctlErrors.NotANumber(text)}), expecting ID in Hex");
        }
        return isNegative ? -id : id;
    }

    /// <summary>Parses a decimal integer, or returns null.</summary>
    public static long? Number(string text) =>
        long.TryParse(text, NumberStyles.Integer, CultureInfo.InvariantCulture, out long number) ? number : null;

    /// <summary>Returns an integer flag. A negative value is an error, or zero without safeguards.</summary>
    public static long NotNegative(CommandCall call, string name) => call.Flags.Integer(name) is >= 0 and var value
        ? value
        : call.Dialect.HasSafeguards ? throw CommandArguments.Wrong($"--{name} must not be negative") : 0;
}
