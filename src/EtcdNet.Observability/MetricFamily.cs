using System.Buffers;
using System.Globalization;
using System.Text;

namespace EtcdNet.Observability;

/// <summary>
/// A metric family in the Prometheus text format: a HELP line, a TYPE line, then one line per sample.
/// </summary>
internal readonly struct MetricFamily(ReadOnlyMemory<byte> text)
{
    // Go writes a bucket bound in exponent notation if it has more digits than this: 1000000 becomes 1e+06.
    private const int PlainDigitsMax = 6;

    /// <summary>The size of the family's text in bytes.</summary>
    public int Length => text.Length;

    /// <summary>The family's name, from its HELP line.</summary>
    public string Name
    {
        get
        {
            ReadOnlySpan<byte> rest = text.Span["# HELP ".Length..];
            return Encoding.UTF8.GetString(rest[..rest.IndexOfAny((byte)' ', (byte)'\n')]);
        }
    }

    /// <summary>The family's text split into lines, without a trailing empty line.</summary>
    public string[] Lines => Encoding.UTF8.GetString(text.Span).TrimEnd('\n').Split('\n');

    /// <summary>
    /// Writes the family with bucket bounds formatted as in Go's client, because recording rules compare them as
    /// strings.
    /// </summary>
    public void WriteTo(IBufferWriter<byte> output)
    {
        ReadOnlySpan<byte> rest = text.Span;
        for (int label = rest.IndexOf("le=\""u8); label >= 0; label = rest.IndexOf("le=\""u8))
        {
            int bound = label + 4;
            output.Write(rest[..bound]);
            bool isWhole = rest[label - 1] is (byte)'{' or (byte)',';
            rest = rest[bound..];
            int digits = rest.IndexOfAnyExceptInRange((byte)'0', (byte)'9');
            if (isWhole && digits > PlainDigitsMax && rest[digits] == '"')
            {
                WriteWithExponent(rest[..digits], output);
                rest = rest[digits..];
            }
        }
        output.Write(rest);
    }

    private static void WriteWithExponent(ReadOnlySpan<byte> digits, IBufferWriter<byte> output)
    {
        ReadOnlySpan<byte> fraction = digits[1..].TrimEnd((byte)'0');
        output.Write(digits[..1]);
        if (fraction.Length > 0)
            output.Write("."u8);
        output.Write(fraction);
        output.Write(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"e+{digits.Length - 1:00}")));
    }
}
