namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Counts the messages inside an encoded message without parsing it. Two bytes can encode a message that needs fifty
/// times as much memory.
/// </summary>
public static class MessageCounter
{
    /// <summary>Returns an upper bound on the number of nested messages, which is exact for ordinary input.</summary>
    public static int Count(ReadOnlySpan<byte> message, MessageSchema schema, int levelsMax)
    {
        var reader = new FieldReader(message);
        int count = 0;
        while (!reader.AtEnd)
        {
            int mostInRest = (message.Length - reader.Position) / 2;
            if (levelsMax == 0 || !reader.TryReadTag(out uint tag))
                return count + mostInRest;
            MessageSchema? nested = schema.Find(tag)?.Message;
            if (nested is not null && reader.TryReadBytes(out ReadOnlySpan<byte> value))
                count += 1 + Count(value, nested, levelsMax - 1);
            else if (nested is not null || !reader.TrySkip(tag))
                return count + mostInRest;
        }
        return count;
    }
}
