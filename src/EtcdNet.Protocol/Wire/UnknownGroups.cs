using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Rewrites unknown groups in place as length-delimited fields of the same size. Generated code skips such fields in
/// one step, whereas it recurses into groups and fails at depths that etcd accepts.
/// </summary>
internal static class UnknownGroups
{
    /// <summary>Rewrites a message and measures its nesting depth. Returns false if it is malformed.</summary>
    /// <param name="message">The serialized message, which is modified in place.</param>
    /// <param name="shape">The message's schema.</param>
    /// <param name="levelsMax">The maximum nesting depth.</param>
    /// <param name="levels">The actual nesting depth.</param>
    /// <exception cref="MessageTooDeepException">The message is nested too deeply.</exception>
    public static bool TryFlatten(Span<byte> message, MessageSchema shape, int levelsMax, out int levels)
    {
        levels = 0;
        if (levelsMax == 0)
            throw new MessageTooDeepException();
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            int start = reader.Position;
            if (!reader.TryReadTag(out uint tag))
                return false;
            int afterTag = reader.Position;
            if (shape.Find(tag)?.Message is { } nested)
            {
                if (!reader.TryReadBytes(out ReadOnlySpan<byte> value)
                    || !TryFlatten(message[(reader.Position - value.Length)..reader.Position], nested, levelsMax - 1, out int inner))
                    return false;
                levels = Math.Max(levels, inner);
                continue;
            }
            if (!reader.TrySkip(tag))
                return false;
            if (WireFormat.GetTagWireType(tag) != WireFormat.WireType.StartGroup)
                continue;
            if (shape.FreeNumber == 0)
                return false;
            Span<byte> group = message[start..reader.Position];
            Write(group[..(afterTag - start)], WireFormat.MakeTag(shape.FreeNumber, WireFormat.WireType.LengthDelimited));
            WriteLength(group[(afterTag - start)..]);
        }
        levels++;
        return true;
    }

    /// <summary>
    /// Overwrites the start of a group's body with a varint that counts the remaining bytes, including the end tag.
    /// </summary>
    private static void WriteLength(Span<byte> rest)
    {
        int bytes = 1;
        while ((long)(rest.Length - bytes) >> (7 * bytes) != 0)
            bytes++;
        Write(rest[..bytes], (uint)(rest.Length - bytes));
    }

    /// <summary>Writes a varint, padded to fill the span exactly.</summary>
    private static void Write(Span<byte> place, uint number)
    {
        for (int i = 0; i < place.Length; i++, number >>= 7)
            place[i] = (byte)((number & 0x7f) | (i < place.Length - 1 ? 0x80u : 0));
    }
}
