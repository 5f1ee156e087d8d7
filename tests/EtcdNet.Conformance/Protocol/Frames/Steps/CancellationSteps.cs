using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>Calls that are cancelled, time out or fail. Their results depend on races and are not compared.</summary>
internal static class CancellationSteps
{
    /// <summary>The points of a call, each with the bytes of a message of a given size that were sent.</summary>
    private static readonly Point[] s_points =
    [
        new("after the headers", static _ => 0), new("within the message prefix", static _ => 3),
        new("within the message", static size => size - 1), new("after the message", static size => size),
        new("after END_STREAM", static size => size, IsEnded: true),
    ];

    public static StepKind Cancel { get; } = new("cancel", 12,
    [
        .. from point in s_points
           from sendsRest in new[] { false, true }
           where !(sendsRest && point.IsEnded)
           select new Step(Describe(point, sendsRest), caller => CancelAsync(caller, point, sendsRest, pauses: true)),
        new("before the headers", CancelUnopenedAsync, Ports.Cleartext),
        new("before the headers, which follow", CancelBeforeHeadersAsync, Ports.Cleartext),
        new("an established watch", CancelWatchAsync),
    ]);

    public static StepKind Timeout { get; } = new(
        "timeout", 6, [.. s_points.Select(static point => new Step(point.Name, caller => ExpireAsync(caller, point)))]);

    /// <summary>With a limit of 100 streams, net/http closes the connection if 400 cancelled calls wait.</summary>
    public static StepKind Burst { get; } = new("burst of cancelled calls", 1,
    [
        .. from point in s_points
           from sendsRest in new[] { false, true }
           where !(sendsRest && point.IsEnded)
           select new Step(Describe(point, sendsRest), async caller =>
           {
               for (int left = caller.Pick(20, 120, 300); left > 0; left--)
                   await CancelAsync(caller, point, sendsRest, pauses: false);
           }),
        new("all open before the first reset", CancelTogetherAsync),
    ]);

    public static StepKind Abandoned { get; } = new("failed streams left open", 1,
    [
        new("unknown method", static caller => AbandonAsync(caller, Request.Missing)),
        new("unknown method without DATA", static caller => AbandonAsync(caller, Request.Missing with { Body = [] })),
        new("undecodable watch request", static caller =>
            AbandonAsync(caller, Request.Watch with { Body = [0, 0, 0, 0, 1, 0xff] })),
        new("oversized message", static caller =>
            AbandonAsync(caller, Request.Range with { Body = [0, 0x10, 0, 0, 0] })),
        new("connection header", static caller =>
            AbandonAsync(caller, Request.Range, new Field("connection", "keep-alive"))),
        new("line break in a token", static caller =>
            AbandonAsync(caller, Request.Range, new Field("token", "abc\n")), Ports.Cleartext),
    ]);

    private static string Describe(Point point, bool sendsRest) => point.Name + (sendsRest ? ", then DATA" : "");

    private static Request AnyRequest(Caller caller) => caller.Pick(Request.Range, Request.Put(20), Request.Watch);

    private static async Task CancelAsync(Caller caller, Point point, bool sendsRest, bool pauses)
    {
        Request request = AnyRequest(caller);
        Call call = caller.Open(caller.Headers(request), pauses ? HeaderStyle.Choose(caller.Random) : null);
        byte[] rest = await SendUntilAsync(caller, call, request, point);
        if (pauses)
            await caller.MaybePauseAsync();
        ErrorCode code = caller.Pick(ErrorCode.Cancel, ErrorCode.Cancel, ErrorCode.NoError, ErrorCode.InternalError);
        caller.Connection.Queue(Frame.Reset(call.Id, code));
        if (sendsRest)
            await caller.SendAsync(call, rest, isLast: true);
    }

    private static async Task ExpireAsync(Caller caller, Point point)
    {
        Request request = AnyRequest(caller);
        var timeout = new Field("grpc-timeout", caller.Pick("0m", "-1S", "1n", "50u", "300u", "1m", "3m"));
        Call call = caller.Open([.. caller.Headers(request), timeout]);
        byte[] rest = await SendUntilAsync(caller, call, request, point);
        await caller.MaybePauseAsync();
        if (!point.IsEnded && caller.Pick(true, false))
            await caller.SendAsync(call, rest, isLast: true);
        await caller.MaybePauseAsync();
        caller.Connection.Queue(Frame.Reset(call.Id));
    }

    /// <summary>Sends the message up to a point, and returns the rest.</summary>
    private static async Task<byte[]> SendUntilAsync(Caller caller, Call call, Request request, Point point)
    {
        int sent = point.Sent(request.Body.Length);
        if (sent > 0)
            await caller.SendAsync(call, request.Body[..sent], point.IsEnded);
        return request.Body[sent..];
    }

    private static Task CancelUnopenedAsync(Caller caller)
    {
        for (int left = caller.Pick(1, 1, 3, 150); left > 0; left--)
            caller.Connection.Queue(Frame.Reset(caller.Connection.NewCall().Id));
        return Task.CompletedTask;
    }

    private static async Task CancelBeforeHeadersAsync(Caller caller)
    {
        Call call = caller.Connection.NewCall();
        caller.Connection.Queue(Frame.Reset(call.Id));
        caller.Connection.QueueHeaders(call, caller.Headers(Request.Range), false, HeaderStyle.Usual, caller.Random);
        await caller.SendAsync(call, Request.Range.Body, isLast: true);
    }

    private static async Task CancelWatchAsync(Caller caller) =>
        caller.Connection.Queue(Frame.Reset((await caller.StartWatchAsync()).Id));

    private static async Task CancelTogetherAsync(Caller caller)
    {
        for (int rounds = caller.Pick(1, 3); rounds > 0; rounds--)
        {
            List<Call> calls = [];
            while (calls.Count < 80)
                calls.Add(await caller.StartAsync(AnyRequest(caller), isLast: false));
            await caller.MaybePauseAsync();
            calls.ForEach(call => caller.Connection.Queue(Frame.Reset(call.Id)));
        }
    }

    /// <summary>Like the Node.js client, neither resets nor half-closes a stream that the server has ended.</summary>
    private static async Task AbandonAsync(Caller caller, Request request, params Field[] extra)
    {
        var calls = new Call[caller.Pick(2, 10, 25)];
        for (int left = caller.Pick(30, 250, 500); left > 0; left -= calls.Length)
        {
            for (int i = 0; i < calls.Length; i++)
            {
                calls[i] = caller.Open([.. caller.Headers(request), .. extra]);
                if (request.Body.Length > 0)
                    await caller.SendAsync(calls[i], request.Body, isLast: false);
            }

            await caller.EndAsync(calls);
        }
    }

    private sealed record Point(string Name, Func<int, int> Sent, bool IsEnded = false);
}
