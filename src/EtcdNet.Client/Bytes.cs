using System.Text;
using Google.Protobuf;

namespace EtcdNet.Client;

/// <summary>An immutable key or value. Strings convert to it as UTF-8, and it is ordered as etcd orders keys.</summary>
public readonly struct Bytes : IEquatable<Bytes>, IComparable<Bytes>
{
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    private Bytes(ByteString wire) => Wire = wire;

    /// <summary>The content.</summary>
    public ReadOnlyMemory<byte> Memory => Wire.Memory;

    internal ByteString Wire => field ?? ByteString.Empty;

    /// <summary>Encodes a string as UTF-8.</summary>
    public static implicit operator Bytes(string text) =>
        new(UnsafeByteOperations.UnsafeWrap(Encoding.UTF8.GetBytes(text)));

    /// <summary>Copies an array.</summary>
    public static implicit operator Bytes(byte[] bytes) =>
        new(ByteString.CopyFrom(bytes ?? throw new ArgumentNullException(nameof(bytes))));

    /// <summary>Copies memory.</summary>
    public static implicit operator Bytes(ReadOnlyMemory<byte> bytes) => new(ByteString.CopyFrom(bytes.Span));

    /// <summary>Wraps a field of a generated message.</summary>
    public static implicit operator Bytes(ByteString bytes) =>
        new(bytes ?? throw new ArgumentNullException(nameof(bytes)));

#pragma warning disable CS1591 // The comparisons need no explanation.
    public static bool operator ==(Bytes left, Bytes right) => left.Equals(right);
    public static bool operator !=(Bytes left, Bytes right) => !left.Equals(right);
    public static bool operator <(Bytes left, Bytes right) => left.CompareTo(right) < 0;
    public static bool operator <=(Bytes left, Bytes right) => left.CompareTo(right) <= 0;
    public static bool operator >(Bytes left, Bytes right) => left.CompareTo(right) > 0;
    public static bool operator >=(Bytes left, Bytes right) => left.CompareTo(right) >= 0;
#pragma warning restore CS1591

    /// <summary>Returns the content for a field of a generated message, without copying it.</summary>
    public ByteString ToByteString() => Wire;

    /// <summary>Decodes the content as UTF-8.</summary>
    public override string ToString() => Wire.ToStringUtf8();

    /// <inheritdoc/>
    public int CompareTo(Bytes other) => Wire.Span.SequenceCompareTo(other.Wire.Span);

    /// <inheritdoc/>
    public bool Equals(Bytes other) => Wire.Span.SequenceEqual(other.Wire.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is Bytes other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Wire.Span);
        return hash.ToHashCode();
    }

    /// <summary>Returns the range of the keys with this prefix. The empty prefix selects all keys.</summary>
    internal (ByteString Key, ByteString End) PrefixRange()
    {
        byte[] end = Wire.Span.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
            return (Wire.IsEmpty ? s_zero : Wire, s_zero);
        end[^1]++;
        return (Wire, UnsafeByteOperations.UnsafeWrap(end));
    }
}
