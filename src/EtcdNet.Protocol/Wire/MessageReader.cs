using System.Buffers;
using System.Runtime.ExceptionServices;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Parses protobuf messages as leniently as etcd does. Known messages may be nested deeper than generated code's limit
/// of 100 levels. Unknown fields are dropped regardless of their content, so that any member can parse what is stored
/// or forwarded. Invalid UTF-8 in strings is replaced with U+FFFD. Thread-safe.
/// </summary>
/// <param name="type">The message type.</param>
/// <param name="levelsMax">
/// The maximum nesting depth, including the outermost message. Each level uses up to 1 KB of stack.
/// </param>
/// <param name="parser">Replaces the type's own parser.</param>
public sealed class MessageReader(MessageDescriptor type, int levelsMax, MessageParser? parser = null)
{
    private readonly MessageParser _parser = (parser ?? type.Parser).WithDiscardUnknownFields(true);

    /// <summary>Whether top-level strings keep invalid UTF-8 as <see cref="RawText"/>.</summary>
    public bool KeepsBytes { get; init; }

    /// <summary>Parses a message.</summary>
    /// <exception cref="InvalidProtocolBufferException">The message is malformed.</exception>
    /// <exception cref="MessageTooDeepException">The message is nested too deeply.</exception>
    public IMessage Read(in ReadOnlySequence<byte> message)
    {
        InvalidProtocolBufferException parseError;
        try
        {
            return _parser.ParseFrom(message);
        }
        catch (InvalidProtocolBufferException error)
        {
            parseError = error;
        }
        return ReadLenient(message.ToArray(), parseError);
    }

    /// <summary>Parses a message.</summary>
    /// <exception cref="InvalidProtocolBufferException">The message is malformed.</exception>
    /// <exception cref="MessageTooDeepException">The message is nested too deeply.</exception>
    public IMessage Read(ReadOnlySpan<byte> message)
    {
        InvalidProtocolBufferException parseError;
        try
        {
            return _parser.ParseFrom(message);
        }
        catch (InvalidProtocolBufferException error)
        {
            parseError = error;
        }
        return ReadLenient(message.ToArray(), parseError);
    }

    // Parses a message that the generated parser has rejected. Call this outside the catch block, because the failed
    // parse's stack frames are freed only when that block exits.
    private IMessage ReadLenient(byte[] message, InvalidProtocolBufferException parseError)
    {
        MessageSchema shape = MessageSchema.Of(type);
        if (!UnknownGroups.TryFlatten(message, shape, levelsMax, out int levels))
            ExceptionDispatchInfo.Throw(parseError);
        using var input = CodedInputStream.CreateWithLimits(new MemoryStream(Utf8Sanitizer.Repair(message, shape)), int.MaxValue, levels);
        IMessage parsed = _parser.ParseFrom(input);
        if (KeepsBytes)
            RawText.Restore(parsed, message);
        return parsed;
    }
}
