using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Parses a message that other members must be able to parse too. Generated code skips a known field that has the wrong
/// wire type, and ignores the high bits of a length, but etcd fails on both. Groups are also rejected.
/// </summary>
public static class StrictParser
{
    /// <summary>Parses a message of a type that does not contain itself. Unknown fields are dropped.</summary>
    /// <exception cref="InvalidDataException">The message is malformed.</exception>
    public static T ParseStrictly<T>(this MessageParser<T> parser, ReadOnlySpan<byte> bytes)
        where T : IMessage<T>
    {
        try
        {
            T message = parser.WithDiscardUnknownFields(true).ParseFrom(bytes);
            return IsWellFormed(bytes, MessageSchema.Of(message.Descriptor))
                ? message : throw new InvalidDataException($"a field of a {message.Descriptor.Name} is malformed");
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new InvalidDataException(error.Message, error);
        }
    }

    private static bool IsWellFormed(ReadOnlySpan<byte> message, MessageSchema schema)
    {
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            if (!reader.TryReadVarint(out ulong tag) || tag > uint.MaxValue)
                return false;
            bool isValid = schema.Find((uint)tag) switch
            {
                { Message: { } nested } => reader.TryReadBytes(out var value) && IsWellFormed(value, nested),
                null when schema.HasNumberOf((uint)tag) => false,
                _ => reader.TrySkipPlain(tag),
            };
            if (!isValid)
                return false;
        }
        return true;
    }
}
