using System.Text;

namespace EtcdNet.Epoll.Protocol;

/// <summary>A response field that is sent so often that its HPACK representations are encoded only once.</summary>
public sealed class FrequentField
{
    /// <summary>The maximum length of a name or value. HPACK encodes lengths up to this in one byte.</summary>
    private const int LengthMax = 126;

    /// <param name="name">A name of at most 126 characters. The application's own spelling matches fastest.</param>
    /// <param name="value">A value of at most 126 characters.</param>
    public FrequentField(string name, string value)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(value);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Math.Max(name.Length, value.Length), LengthMax);
        (Name, Value) = (name, value);
        Literal =
        [
            (byte)name.Length, .. Encoding.Latin1.GetBytes(name.ToLowerInvariant()),
            (byte)value.Length, .. Encoding.Latin1.GetBytes(value),
        ];
    }

    internal string Name { get; }

    internal string Value { get; }

    /// <summary>The name and the value as string literals (RFC 7541, section 5.2).</summary>
    internal byte[] Literal { get; }
}
