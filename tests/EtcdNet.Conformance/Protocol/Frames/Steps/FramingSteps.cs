using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>Valid calls in unusual encodings, and frames that concern the whole connection.</summary>
internal static class FramingSteps
{
    public static StepKind Hpack { get; } = new("HPACK", 6,
    [
        .. from indexing in Enum.GetValues<Indexing>()
           from hasHuffman in new[] { false, true }
           select Styled($"{indexing}{(hasHuffman ? ", Huffman" : "")}", caller =>
               new() { Indexing = indexing, HasHuffman = hasHuffman, SpellsNames = caller.Pick(true, false) }),
        Styled("mixed", static _ => new() { Indexing = null, HasHuffman = null }),
        Styled("table size update", static caller => new() { TableSizes = [caller.Pick(0, 40, 100, 300, 4096)] }),
        Styled("two table size updates", static caller => new() { TableSizes = [0, caller.Pick(200, 4096)] }),
        new("evictions", EvictAsync),
    ]);

    public static StepKind Framing { get; } = new("framing", 6,
    [
        Styled("CONTINUATION", static caller => new() { Continuations = caller.Pick(1, 2, 5, 30) }),
        Styled("empty first fragment", static _ => new() { Continuations = 1, LastCut = 0 }),
        Styled("empty last fragment", static _ => new() { HasEmptyEnd = true }),
        Styled("padded headers with CONTINUATION", static _ => new() { Padding = 20, Continuations = 2 }),
        Styled("padded headers", static caller => new() { Padding = caller.Pick(0, 1, 255) }),
        Styled("headers with a priority", static caller => new() { HasPriority = true, Padding = caller.Pick(0, 7) }),
        new("padded DATA", PadAsync),
        new("PRIORITY and WINDOW_UPDATE within a call", InterruptAsync),
        Trailer(new("checksum", "0"), Ports.Tls),
        Trailer(new("checksum", "0"), Ports.Tls, isLast: false),
        Trailer(new("connection", "close"), Ports.Tls),
        Trailer(new(":path", "/"), Ports.Tls),
        Trailer(new("token", "abc\n"), Ports.Both),
        new("no message", OmitMessageAsync),
        new("CONTINUATION after an invalid field", ContinueInvalidAsync, Ports.None),
        Lone("unknown setting", Frame.Setting(0xfe03, 1)),
        Lone("window setting", Frame.Setting(Frame.WindowSetting, 1 << 20)),
        Lone("no table for responses", Frame.Setting(Frame.TableSizeSetting, 0)),
        Lone("unknown frame type", new Frame((FrameType)0x2a, 0, 0, [1, 2, 3])),
    ]);

    /// <summary>grpc-go tolerates three pings after a response. net/http has no limit.</summary>
    public static StepKind Pings { get; } = new("pings", 4,
    [
        new("up to three", static caller => PingAsync(caller, caller.Pick(1, 2, 3))),
        new("twenty", static caller => PingAsync(caller, 20), Ports.Tls),
        Lone("unsolicited answer", new Frame(FrameType.Ping, Frame.Ack, 0, new byte[8])),
    ]);

    private static Step Styled(string name, Func<Caller, HeaderStyle> style) => new(name, async caller =>
    {
        for (int i = 0; i < 2; i++)
            await caller.JudgeAsync(await caller.StartAsync(Request.Range, isLast: true, style(caller)));
    });

    private static Step Lone(string name, Frame frame) => new(name, caller =>
    {
        caller.Connection.Queue(frame);
        return Task.CompletedTask;
    });

    private static Step Trailer(Field field, Ports harmless, bool isLast = true) => new(
        $"trailer on a watch{(isLast ? "" : " without END_STREAM")}, {field}",
        async caller =>
        {
            Call call = await caller.StartWatchAsync();
            caller.Connection.QueueHeaders(call, [field], isLast, HeaderStyle.Usual, caller.Random);
            await caller.MaybePauseAsync();
            caller.Connection.Queue(Frame.Reset(call.Id));
        },
        harmless);

    private static async Task EvictAsync(Caller caller)
    {
        for (int i = 0; i < 8; i++)
        {
            var filler = new Field("x-trace", new string((char)('a' + i), caller.Random.Next(2000)));
            Call call = caller.Open([.. caller.Headers(Request.Range), filler]);
            await caller.SendAsync(call, Request.Range.Body, isLast: true);
            await caller.JudgeAsync(call);
        }
    }

    private static async Task PadAsync(Caller caller)
    {
        Call call = caller.Open(caller.Headers(Request.Range));
        await caller.SendAsync(call, [], isLast: false, caller.Pick(0, 255));
        await caller.SendAsync(call, Request.Range.Body, isLast: true, caller.Random.Next(256));
        await caller.JudgeAsync(call);
    }

    private static async Task InterruptAsync(Caller caller)
    {
        Call call = caller.Open(caller.Headers(Request.Range));
        caller.Connection.Queue(Frame.Priority(call.Id, caller.Pick(0, 1)));
        caller.Connection.Queue(Frame.WindowUpdate(call.Id, 5));
        await caller.SendAsync(call, Request.Range.Body, isLast: true);
        await caller.JudgeAsync(call);
    }

    /// <summary>grpc-go never answers such a call, so the client gives up.</summary>
    private static async Task OmitMessageAsync(Caller caller)
    {
        Call call = caller.Open(caller.Headers(Request.Range), isLast: true);
        await caller.RoundTripAsync();
        caller.Connection.Queue(Frame.Reset(call.Id));
    }

    private static Task ContinueInvalidAsync(Caller caller)
    {
        Field[] fields = [.. caller.Headers(Request.Range), new("Token", "abc"), new("x-note", new('~', 20_000))];
        caller.Open(fields, isLast: true);
        return Task.CompletedTask;
    }

    private static async Task PingAsync(Caller caller, int count)
    {
        bool waitsForEach = caller.Pick(true, false);
        int answers = caller.Connection.PingAnswers;
        for (int i = 1; i <= count; i++)
        {
            caller.Connection.Queue(new Frame(FrameType.Ping, 0, 0, BitConverter.GetBytes((long)i)));
            if (waitsForEach || i == count)
                await caller.Connection.WaitAsync(() => caller.Connection.PingAnswers == answers + i);
        }
    }
}
