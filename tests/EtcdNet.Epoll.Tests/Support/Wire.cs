using System.Text;

namespace EtcdNet.Epoll.Tests;

/// <summary>Builds frames and header blocks.</summary>
internal static class Wire
{
    public const byte PriorityType = 2;
    public const byte PushPromiseType = 5;
    public const byte UnknownType = 0x42;

    /// <summary>The indexed representation of the newest entry of the dynamic table.</summary>
    public const byte NewestEntry = 0x80 | 62;

    /// <summary>A literal field, which is added to the dynamic table if <paramref name="index"/> is set.</summary>
    public static byte[] Field(string name, string value, bool index = false) =>
        [index ? (byte)0x40 : (byte)0, .. Literal(name), .. Literal(value)];

    /// <summary>Literal fields, each given as <c>name=value</c>.</summary>
    public static byte[] Fields(params IEnumerable<string> fields) =>
        [.. fields.Select(static field => field.Split('=', 2)).SelectMany(static parts => Field(parts[0], parts[1]))];

    /// <summary>The header block of a POST request with further fields.</summary>
    public static byte[] Post(string path, params IEnumerable<string> fields) =>
        [0x83, 0x86, 0x04, .. Literal(path), 0x01, .. Literal("localhost"), .. Fields(fields)];

    public static Frame Headers(int stream, byte[] block, bool end = false) =>
        new(Frame.Headers, (byte)(Frame.EndHeaders | (end ? Frame.EndStream : 0)), stream, block);

    /// <summary>A request whose body is still to come.</summary>
    public static Frame Open(int stream, string path = TestApplication.Echo, params IEnumerable<string> fields) =>
        Headers(stream, Post(path, fields));

    /// <summary>A request without a body.</summary>
    public static Frame Request(int stream, string path = TestApplication.Echo, params IEnumerable<string> fields) =>
        Headers(stream, Post(path, fields), end: true);

    public static Frame Data(int stream, int bytes, bool end = false) =>
        new(Frame.Data, end ? Frame.EndStream : (byte)0, stream, new byte[bytes]);

    /// <summary>DATA frames of the largest size, which add up to a multiple of that size.</summary>
    public static IEnumerable<Frame> Fill(int stream, int bytes) =>
        Enumerable.Repeat(Data(stream, 16 << 10), bytes >> 14);

    public static Frame Cancel(int stream) => new(Frame.Reset, 0, stream, Number(8));

    public static Frame WindowUpdate(int stream, int bytes) => new(Frame.WindowUpdate, 0, stream, Number(bytes));

    public static Frame Setting(byte id, long value) => new(Frame.Settings, 0, 0, [0, id, .. Number(value)]);

    public static Frame Priority(int stream, int parent) => new(PriorityType, 0, stream, [.. Number(parent), 15]);

    public static byte[] Number(long value) =>
        [(byte)(value >> 24), (byte)(value >> 16), (byte)(value >> 8), (byte)value];

    /// <summary>An integer with a prefix of seven bits (RFC 7541, section 5.1).</summary>
    public static byte[] Integer(int value, byte firstBit = 0)
    {
        List<byte> bytes = [(byte)(firstBit | Math.Min(value, 127))];
        for (value -= 127; value >= 0; value = value < 128 ? -1 : value >> 7)
            bytes.Add((byte)(value < 128 ? value : value | 0x80));
        return [.. bytes];
    }

    private static byte[] Literal(string text) => [.. Integer(text.Length), .. Encoding.Latin1.GetBytes(text)];
}
