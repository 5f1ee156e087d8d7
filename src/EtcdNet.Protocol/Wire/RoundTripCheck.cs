namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Checks that a newly serialized message would parse back to the same message. It takes a few nanoseconds per field.
/// </summary>
public static class RoundTripCheck
{
    /// <summary>
    /// Returns true if every field is known and no string contains U+FFFD, which is how an unpaired surrogate is
    /// serialized. False is inconclusive: the caller must then parse the bytes.
    /// </summary>
    /// <param name="message">The output of the generated serializer.</param>
    /// <param name="shape">The message's schema.</param>
    public static bool IsLossless(ReadOnlySpan<byte> message, MessageSchema shape)
    {
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            if (!reader.TryReadTag(out uint tag) || shape.Find(tag) is not { } field)
                return false;
            if (field.IsText || field.Message is not null)
            {
                if (!reader.TryReadBytes(out ReadOnlySpan<byte> value))
                    return false;
                if (field.Message is { } nested ? !IsLossless(value, nested) : value.IndexOf("\uFFFD"u8) >= 0)
                    return false;
            }
            else if (!reader.TrySkip(tag))
            {
                return false;
            }
        }
        return true;
    }
}
