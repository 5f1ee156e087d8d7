using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using EtcdNet.Memory;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using WireType = Google.Protobuf.WireFormat.WireType;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>
/// Renders a value that kube-apiserver stored. The type and the standard metadata have names. Other fields have
/// numbers, and whether their bytes are text or a message is a guess, because the schemas are unknown.
/// </summary>
internal sealed class KubernetesValue
{
    public const int DepthMax = 24;
    public const int LengthMax = 2 << 20;
    public const int FieldsMax = 100_000;

    private const int HexRowBytes = 32;

    private static readonly SearchValues<byte> Controls =
        SearchValues.Create([.. Enumerable.Range(0, ' ').Except(['\t', '\n', '\r']).Select(code => (byte)code)]);

    private readonly int _lengthMax;
    private byte[] _text = [];
    private int _length;
    private int _fields;

    private KubernetesValue(int valueBytes) => _lengthMax = LengthFor(valueBytes);

    private enum Shape { Unknown, Text, Time, Pair, Type, Resource, Metadata, Owner, Manager }

    /// <summary>
    /// Describes a protobuf or encrypted Kubernetes value in lines that each end with a line feed and have no other
    /// control characters. Returns null for any other value. Takes linear time.
    /// </summary>
    public static string? Describe(ReadOnlySpan<byte> value)
    {
        if (value.StartsWith("k8s:enc:"u8))
            return DescribeEncrypted(value);
        if (!value.StartsWith("k8s\0"u8))
            return null;
        var writer = new KubernetesValue(value.Length);
        byte[] copy = BoundedArrayPool.Instance.Rent(value.Length);
        try
        {
            value.CopyTo(copy);
            return writer.Write(new(copy, 0, value.Length));
        }
        finally
        {
            BoundedArrayPool.Instance.Return(copy);
            writer.Release();
        }
    }

    /// <summary>Estimates the most bytes for the copies of a value, of its text and of its parsed fields.</summary>
    public static long MemoryFor(ReadOnlySpan<byte> value) => value.StartsWith("k8s\0"u8)
        ? (4L * value.Length) + (16L * LengthFor(value.Length)) + (120L * Math.Min(value.Length / 2, FieldsMax))
        : 0;

    // Without this limit, indentation could make the text 50 times as long as the value.
    private static int LengthFor(int valueBytes) => (int)Math.Min((16 << 10) + (8L * valueBytes), LengthMax);

    // The format is k8s:enc:PROVIDER:VERSION:NAME:CIPHERTEXT.
    private static string? DescribeEncrypted(ReadOnlySpan<byte> value) =>
        Encoding.UTF8.GetString(value[..Math.Min(value.Length, 512)]).Split(':', 6)
            is [_, _, var provider, var version, var name, _]
            ? $"Encrypted by Kubernetes\nprovider: {Escape(provider)} {Escape(version)}\nname: {Escape(name)}\n"
                + $"value: {Fingerprint(value)}\n"
            : null;

    // Makes a change visible in bytes that are not shown.
    private static string Fingerprint(ReadOnlySpan<byte> value) =>
        $"{Wording.Count(value.Length, "byte")}, SHA-256 {Convert.ToHexStringLower(SHA256.HashData(value))}";

    private static (string? Name, Shape Shape) Identify(Shape parent, int number) => (parent, number) switch
    {
        (Shape.Type, 1) or (Shape.Owner, 5) or (Shape.Manager, 3) => ("apiVersion", Shape.Text),
        (Shape.Type, 2) or (Shape.Owner, 1) => ("kind", Shape.Text),
        (Shape.Type, 3) => ("contentEncoding", Shape.Text),
        (Shape.Type, 4) => ("contentType", Shape.Text),
        (Shape.Resource, 1) => ("metadata", Shape.Metadata),
        (Shape.Metadata, 1) or (Shape.Owner, 3) => ("name", Shape.Text),
        (Shape.Metadata, 2) => ("generateName", Shape.Text),
        (Shape.Metadata, 3) => ("namespace", Shape.Text),
        (Shape.Metadata, 4) => ("selfLink", Shape.Text),
        (Shape.Metadata, 5) or (Shape.Owner, 4) => ("uid", Shape.Text),
        (Shape.Metadata, 6) => ("resourceVersion", Shape.Text),
        (Shape.Metadata, 7) => ("generation", Shape.Text),
        (Shape.Metadata, 8) => ("creationTimestamp", Shape.Time),
        (Shape.Metadata, 9) => ("deletionTimestamp", Shape.Time),
        (Shape.Metadata, 10) => ("deletionGracePeriodSeconds", Shape.Text),
        (Shape.Metadata, 11) => ("labels", Shape.Pair),
        (Shape.Metadata, 12) => ("annotations", Shape.Pair),
        (Shape.Metadata, 13) => ("ownerReferences", Shape.Owner),
        (Shape.Metadata, 14) => ("finalizers", Shape.Text),
        (Shape.Metadata, 17) => ("managedFields", Shape.Manager),
        (Shape.Owner, 6) => ("controller", Shape.Text),
        (Shape.Owner, 7) => ("blockOwnerDeletion", Shape.Text),
        (Shape.Manager, 1) => ("manager", Shape.Text),
        (Shape.Manager, 2) => ("operation", Shape.Text),
        (Shape.Manager, 4) => ("time", Shape.Time),
        (Shape.Manager, 6) => ("fieldsType", Shape.Text),
        (Shape.Manager, 7) => ("fieldsV1", Shape.Unknown),
        (Shape.Manager, 8) => ("subresource", Shape.Text),
        _ => (null, Shape.Unknown),
    };

    private string? Write(ArraySegment<byte> value)
    {
        if (Parse(value[4..]) is not [{ Number: 1 } type, { Number: 2 } body, .. var rest]
            || Parse(type.Bytes) is not [_, ..] names || Parse(body.Bytes) is not { } fields)
            return null;
        Reserve(value.Count + (value.Count / 2));
        WriteFields(names, Shape.Type, 0);
        WriteFields(fields, Shape.Resource, 0);
        WriteFields(rest, Shape.Type, 0);
        if (_length >= _lengthMax)
            Append($"The rest is not shown. Value: {Fingerprint(value)}\n");
        return Encoding.UTF8.GetString(_text, 0, _length);
    }

    private void WriteFields(List<Field> fields, Shape parent, int depth)
    {
        for (int i = 0; i < fields.Count && _length < _lengthMax; i++)
        {
            (int number, long? integer, ArraySegment<byte> bytes) = fields[i];
            (string? name, Shape shape) = Identify(parent, number);
            string label = name ?? number.ToString();
            if (integer is not null)
                WriteLine(depth, $"{label}: {integer}");
            else if (shape == Shape.Pair && Parse(bytes) is [(1, null, var key), (2, null, var value)] && IsText(key))
            {
                if (i == 0 || fields[i - 1].Number != number)
                    WriteLine(depth, label + ":");
                WriteBytes(Escape(Encoding.UTF8.GetString(key)), value, Shape.Text, depth + 1);
            }
            // Kubernetes also encodes the metadata that is not set.
            else if (name is null || bytes.Count > 0)
                WriteBytes(label, bytes, shape, depth);
        }
    }

    private void WriteBytes(string label, ArraySegment<byte> bytes, Shape shape, int depth)
    {
        bool isText = IsText(bytes);
        // Short text often parses as a message, and the usual first tag of a message is a line feed.
        bool mayBeMessage = shape != Shape.Text && depth < DepthMax && (!isText || bytes is [(byte)'\n', ..]);
        List<Field>? fields = mayBeMessage ? Parse(bytes) : null;
        if (shape == Shape.Time && fields is [(1, >= 0 and <= uint.MaxValue and long seconds, _), (2, 0, _)])
            WriteLine(depth, $"{label}: {DateTimeOffset.FromUnixTimeSeconds(seconds):s}Z");
        else if (fields is not null)
        {
            WriteLine(depth, label + ":");
            WriteFields(fields, shape, depth + 1);
        }
        else if (!isText)
            WriteBlock(depth, label + ": (hex)", bytes.Chunk(HexRowBytes).Select(row => Convert.ToHexStringLower(row)));
        else if (bytes.AsSpan().Contains((byte)'\n'))
        {
            // As in YAML, "|-" marks text without a final line feed.
            (string mark, ArraySegment<byte> lines) = bytes[^1] == '\n' ? ("|", bytes[..^1]) : ("|-", bytes);
            WriteBlock(depth, $"{label}: {mark}", EscapeLines(lines));
        }
        else if (bytes.Count > 0 && !bytes.AsSpan().ContainsAnyExceptInRange((byte)' ', (byte)'~'))
            WriteLine(depth, label + ": ", bytes);
        else
            WriteLine(depth, $"{label}: {(bytes.Count == 0 ? "\"\"" : Escape(Encoding.UTF8.GetString(bytes)))}");
    }

    private void WriteBlock(int depth, string heading, IEnumerable<string> lines)
    {
        WriteLine(depth, heading);
        foreach (string line in lines.TakeWhile(_ => _length < _lengthMax))
            WriteLine(depth + 1, line);
    }

    private void WriteLine(int depth, string start, ReadOnlySpan<byte> printable = default)
    {
        if (_length >= _lengthMax)
            return;
        Reserve(2 * depth);
        _text.AsSpan(_length, 2 * depth).Fill((byte)' ');
        int end = _lengthMax + (2 * depth);
        _length += 2 * depth;
        Append(start.AsSpan(0, Math.Min(start.Length, end - _length)));
        Reserve(printable.Length + 1);
        printable.CopyTo(_text.AsSpan(_length));
        int uncut = _length + printable.Length;
        _length = Math.Min(uncut, end);
        // Do not cut before a continuation byte of UTF-8.
        while (_length < uncut && _text[_length] is >= 0x80 and <= 0xbf)
            _length++;
        _text[_length++] = (byte)'\n';
    }

    private void Append(ReadOnlySpan<char> text)
    {
        Reserve(Encoding.UTF8.GetByteCount(text));
        _length += Encoding.UTF8.GetBytes(text, _text.AsSpan(_length));
    }

    private void Reserve(int bytes)
    {
        if (_length + bytes <= _text.Length)
            return;
        byte[] larger = BoundedArrayPool.Instance.Rent(Math.Max(_length + bytes, 2 * _length));
        _text.AsSpan(0, _length).CopyTo(larger);
        Release();
        _text = larger;
    }

    private void Release()
    {
        if (_text.Length > 0)
            BoundedArrayPool.Instance.Return(_text);
    }

    // Reads one level of a message without copying it. Returns null if the bytes are not a message. With
    // CodedInputStream, each wrong guess would cost an exception.
    private List<Field>? Parse(ArraySegment<byte> bytes)
    {
        if (bytes.Array is null)
            return null;
        var fields = new List<Field>(2);
        for (var reader = new FieldReader(bytes); !reader.AtEnd;)
        {
            if (!reader.TryReadVarint(out ulong tag) || tag is < 8 or > uint.MaxValue || ++_fields > FieldsMax)
                return null;
            int number = (int)(tag >> 3), start = reader.Position;
            switch ((WireType)(tag & 7))
            {
                case WireType.Varint or WireType.Fixed64 when reader.TryReadNumber((uint)tag, out ulong integer):
                    fields.Add(new(number, (long)integer, default));
                    break;
                case WireType.Fixed32 when reader.TrySkip((uint)tag):
                    fields.Add(new(number, BinaryPrimitives.ReadInt32LittleEndian(bytes[start..]), default));
                    break;
                case WireType.LengthDelimited when reader.TryReadBytes(out ReadOnlySpan<byte> content):
                    fields.Add(new(number, null, bytes.Slice(reader.Position - content.Length, content.Length)));
                    break;
                default:
                    return null;
            }
        }
        return fields;
    }

    private static bool IsText(ReadOnlySpan<byte> bytes) => !bytes.ContainsAny(Controls) && Utf8.IsValid(bytes);

    private static IEnumerable<string> EscapeLines(ArraySegment<byte> text)
    {
        for (int end; (end = text.AsSpan().IndexOf((byte)'\n')) >= 0; text = text[(end + 1)..])
            yield return Escape(Encoding.UTF8.GetString(text[..end]));
        yield return Escape(Encoding.UTF8.GetString(text));
    }

    private static string Escape(string text) => TerminalText.Escape(text[..Math.Min(text.Length, LengthMax)]);

    private readonly record struct Field(int Number, long? Integer, ArraySegment<byte> Bytes);
}
