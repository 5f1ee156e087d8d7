using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.StateMachine.Inspection;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary>The arguments that select keys and revisions in <c>get</c>, <c>del</c> and <c>watch</c>.</summary>
internal static class KeyArguments
{
    /// <summary>The positional arguments.</summary>
    public const string Words = "KEY [RANGE_END]";

    /// <summary>The <c>--prefix</c> flag.</summary>
    public static Flag Prefix { get; } =
        Command.Flag("prefix", FlagKind.Bool, "false", "Select all keys that start with KEY.");

    /// <summary>Returns the selected range. The end is empty for a single key.</summary>
    public static (ByteString Key, ByteString End) Range(CommandCall call)
    {
        ByteString key = ArgumentEncoding.BytesOf(call, 0);
        if (!call.Flags.Bool(Prefix.Name))
            return (key, ArgumentEncoding.BytesOf(call, 1));
        if (call.Words.Count > 1)
            throw new ConfigurationException("--prefix cannot be combined with RANGE_END", exitCode: 2);
        if (key.IsEmpty)
            return (ByteString.CopyFromUtf8("\0"), ByteString.CopyFromUtf8("\0"));
        byte[] end = KeySelection.EndOf(key.Span) ?? [0];
        return (key, ByteString.CopyFrom(end));
    }

    /// <summary>Returns the value of an integer flag that must not be negative.</summary>
    public static long NotNegative(CommandCall call, string name) => call.Flags.Integer(name) is >= 0 and var value
        ? value
        : throw new ConfigurationException($"--{name} must not be negative", exitCode: 2);
}
