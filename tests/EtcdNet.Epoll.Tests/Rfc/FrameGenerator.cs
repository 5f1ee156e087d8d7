using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Rfc;

/// <summary>Frames that are sent together, and what a server that accepts them has to send.</summary>
/// <param name="Name">The kind of step.</param>
/// <param name="Frames">The frames.</param>
/// <param name="Stream">The stream whose response is awaited, or 0.</param>
/// <param name="Completes">Whether the complete response is awaited, or only its headers.</param>
internal sealed record Step(string Name, Frame[] Frames, int Stream = 0, bool Completes = false);

/// <summary>Generates a random sequence of frames for one connection. About one step in ten is invalid.</summary>
internal sealed class FrameGenerator(Random random)
{
    private static readonly string[] s_validFields =
    [
        "x-test=1", "x-test=two words", "x-test=", "cookie=a=1", "cookie=b=2", "te=trailers", "accept=*/*", "x_y.z=1",
    ];

    private static readonly string[] s_invalidFields =
    [
        "X-test=1", "x-test=a\rb", "x-test=a\nb", "x-test=a\0b", "connection=close", "te=gzip", ":other=1",
        ":status=200", ":path=/", ":method=GET", "content-length=x", "content-length=-1", "keep-alive=1", "x y=1",
    ];

    private readonly List<string> _table = [];

    /// <summary>The open streams, and the rest of their content-length if they have one.</summary>
    private readonly SortedDictionary<int, int?> _open = [];
    private readonly List<int> _closed = [];
    private int _last = -1;

    /// <summary>Stops using a stream that the servers have reset: they may ignore any frame on it.</summary>
    public void Abandon(int stream)
    {
        _open.Remove(stream);
        _closed.Remove(stream);
    }

    public Step Next()
    {
        if (random.Next(10) == 0)
            return Invalid();
        int stream = _open.Count == 0 ? 0 : Pick([.. _open.Keys]);
        return random.Next(10) switch
        {
            < 2 => new Step("control frame", [ControlFrame()]),
            < 5 => NewRequest("request", static _ => { }),
            _ when stream == 0 => NewRequest("request", static _ => { }),
            < 8 => Body("body", stream, random.Next((_open[stream] ?? 2000) + 1), end: false),
            8 when _open[stream] is null or 0 && random.Next(2) == 0 => Trailers("trailers", stream, "x=1"),
            8 => Body("end of body", stream, _open[stream] ?? random.Next(50), end: true),
            _ => random.Next(2) == 0 ? CancelStream(stream) : new Step("credit", [WindowUpdate(stream, 1000)]),
        };
    }

    private Step Invalid()
    {
        int open = _open.Count == 0 ? 0 : Pick([.. _open.Keys]);
        int closed = _closed.Count == 0 ? 0 : Pick([.. _closed]);
        int idle = _last + 2;
        string field = Pick(s_invalidFields);
        return random.Next(17) switch
        {
            < 3 => NewRequest($"field {field}", fields => fields.Add(field)),
            3 => NewRequest("missing pseudo-header", fields => fields.RemoveAt(random.Next(3))),
            4 => NewRequest("misplaced pseudo-header", static fields => fields.Insert(1, "x-test=1")),
            5 => NewRequest("invalid path", fields => fields[2] = Pick(":path=", ":path=a", ":path=*")),
            6 when open != 0 && _open[open] is { } left =>
                Body("wrong length", open, left + Pick(1, left > 0 ? -1 : 2), end: true),
            7 when open != 0 => Trailers("invalid trailers", open, Pick(":path=/", "X=1")),
            8 when open != 0 => new("trailers without END_STREAM", [Headers(open, Fields("x=1"))]),
            9 when open != 0 => new("invalid credit", [WindowUpdate(open, Pick(0, int.MaxValue))]),
            10 when closed != 0 => new("DATA on a closed stream", [Data(closed, 1)]),
            11 when closed != 0 => new("HEADERS on a closed stream", [Request(closed)]),
            12 => new("idle stream", [Pick(Data(idle, 1), Cancel(idle), WindowUpdate(idle, 1))]),
            15 => Pick<Step>(new("even stream", [Request(idle + 1)]), new("self-dependency", [Priority(idle, idle)])),
            13 => new("invalid block", [Headers(idle, [.. Post("/"), .. Pick<byte[]>([0x80], [0xff, 0x7f], [0, 5])])]),
            14 => new("interrupted block", [Request(idle) with { Flags = 0 }, ControlFrame()]),
            _ => new Step("invalid frame", [InvalidFrame(idle)]),
        };
    }

    private Frame ControlFrame() => Pick(
        new Frame(Frame.Ping, Pick<byte>(0, Frame.Ack, 0xf0), 0, Bytes(8)),
        new Frame((byte)random.Next(0x20, 0x100), (byte)random.Next(256), Pick(0, _last + 2), Bytes(random.Next(20))),
        Priority((2 * random.Next(20)) + 1, 0),
        WindowUpdate(0, random.Next(1, 1000)),
        Setting(1, Pick(0, 100, 4096, 65_536)),
        Setting(2, random.Next(2)),
        Setting(4, random.Next(10_000, 100_000)),
        Setting(5, random.Next(16_384, 1 << 24)),
        Setting((byte)random.Next(0x20, 0x100), random.Next()));

    private Frame InvalidFrame(int idle) => Pick(
        Data(0, 1), Request(0), Cancel(0), Priority(0, 1), WindowUpdate(0, 0),
        WindowUpdate(0, int.MaxValue), Setting(2, 2), Setting(4, 1L << 31), Setting(5, Pick(16_383, 1 << 24)),
        Setting(3, 1) with { Stream = idle }, Setting(3, 1) with { Flags = Frame.Ack },
        new Frame(Pick(Frame.Settings, Frame.Ping, Frame.WindowUpdate), 0, 0, Bytes(Pick(1, 5, 9))),
        new Frame(PriorityType, 0, idle, Bytes(Pick(4, 6))),
        new Frame(Pick(Frame.Ping, Frame.GoAway), 0, idle, new byte[8]),
        new Frame(PushPromiseType, Frame.EndHeaders, idle, Number(2)),
        new Frame(Frame.Continuation, Frame.EndHeaders, idle, []),
        new Frame(Frame.Headers, Frame.EndHeaders | Frame.Padded, idle, [200, .. Post("/")]),
        new Frame(UnknownType, 0, 0, new byte[16_385]));

    private Step NewRequest(string name, Action<List<string>> change)
    {
        int stream = _last += Pick(2, 2, 2, 6);
        bool end = random.Next(3) == 0;
        int? length = random.Next(3) == 0 && !name.Contains("content-length") ? (end ? 0 : random.Next(3000)) : null;
        List<string> fields =
        [
            Pick(":method=POST", ":method=PUT", ":method=GET"), ":scheme=http",
            Pick(":path=/echo", ":path=/a%20b?c=d", ":path=/"), Pick(":authority=localhost", ":authority=a.test:1"),
            .. random.GetItems(s_validFields, random.Next(4)).Distinct(),
        ];
        if (length is not null)
            fields.Add($"content-length={length}");
        change(fields);
        _open[stream] = length;
        return Track(new Step(name, Block(stream, fields, end), stream, end));
    }

    private Step Body(string name, int stream, int bytes, bool end)
    {
        _open[stream] -= bytes;
        Frame frame = Pad(Data(stream, 0, end) with { Payload = Bytes(bytes) });
        return Track(new Step(name, [frame], end ? stream : 0, end));
    }

    private Step Trailers(string name, int stream, string field) =>
        Track(new Step(name, Block(stream, [field], end: true), stream, Completes: true));

    private Step CancelStream(int stream)
    {
        Close(stream);
        return new Step("cancel", [Cancel(stream)]);
    }

    private Step Track(Step step)
    {
        if (step.Completes)
            Close(step.Stream);
        return step;
    }

    private void Close(int stream)
    {
        _open.Remove(stream);
        _closed.Add(stream);
    }

    /// <summary>Encodes fields in random representations, and splits the block at random.</summary>
    private Frame[] Block(int stream, List<string> fields, bool end)
    {
        byte[] block = [.. fields.SelectMany(Encode)];
        Frame headers = Headers(stream, block, end);
        if (random.Next(3) > 0)
            return [Pad(headers)];
        int cut = random.Next(block.Length + 1);
        return
        [
            Pad(headers with { Flags = (byte)(headers.Flags & ~Frame.EndHeaders), Payload = block[..cut] }),
            new Frame(Frame.Continuation, Frame.EndHeaders, stream, block[cut..]),
        ];
    }

    private byte[] Encode(string field)
    {
        int age = _table.IndexOf(field);
        if (age >= 0 && random.Next(4) > 0)
            return Integer(62 + age, 0x80);
        // With so few entries nothing is evicted.
        byte kind = _table.Count < 50 ? Pick<byte>(0x00, 0x10, 0x40) : (byte)0;
        if (kind == 0x40)
            _table.Insert(0, field);
        return [kind, .. field.Split('=', 2).SelectMany(EncodeString)];
    }

    private byte[] EncodeString(string text) =>
        random.Next(4) == 0 ? RawHttp2.HuffmanString(text) : RawHttp2.PlainString(text);

    private Frame Pad(Frame frame)
    {
        if (random.Next(4) > 0)
            return frame;
        byte padding = (byte)random.Next(30);
        byte[] payload = [padding, .. frame.Payload, .. new byte[padding]];
        return frame with { Flags = (byte)(frame.Flags | Frame.Padded), Payload = payload };
    }

    private byte[] Bytes(int count)
    {
        byte[] bytes = new byte[count];
        random.NextBytes(bytes);
        return bytes;
    }

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
}
