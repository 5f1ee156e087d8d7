using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Writes the tag and length that precede a nested message, for callers that serialize such messages one at a time.
/// </summary>
public static class NestedField
{
    /// <summary>The maximum length of a prefix in bytes.</summary>
    public const int PrefixBytesMax = 1 + 5;

    /// <summary>Returns the prefix length for a message of the given size.</summary>
    public static int PrefixSize(int size) => 1 + CodedOutputStream.ComputeUInt32Size((uint)size);

    /// <summary>Writes the tag and the length.</summary>
    /// <param name="destination">The output buffer.</param>
    /// <param name="field">The field number. It must be below 16, so that the tag fits in one byte.</param>
    /// <param name="size">The size of the nested message in bytes.</param>
    /// <returns>The number of bytes written.</returns>
    public static int WritePrefix(Span<byte> destination, int field, int size)
    {
        destination[0] = (byte)WireFormat.MakeTag(field, WireFormat.WireType.LengthDelimited);
        return FieldWriter.WriteVarint(destination, 1, (uint)size);
    }
}
