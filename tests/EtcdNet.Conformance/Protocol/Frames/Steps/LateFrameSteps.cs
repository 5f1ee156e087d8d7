using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>Frames for streams that were reset, have ended or were never opened.</summary>
internal static class LateFrameSteps
{
    /// <summary>Longer than the five seconds and one heartbeat for which Kestrel remembers a stream.</summary>
    private const int LeaseSeconds = 7;

    private static readonly LateFrame s_trailers = new("trailers", SendTrailersAsync);
    private static readonly LateFrame s_priority = Single("PRIORITY", static id => Frame.Priority(id, 1));
    private static readonly State s_unopened = new("never opened", static c => Task.FromResult(c.Connection.NewCall()));
    private static readonly State s_racing = new("END_STREAM sent", static caller => caller.StartAsync(Request.Range));
    private static readonly State s_halfClosed = new("half-closed watch", HalfCloseWatchAsync);

    private static readonly LateFrame[] s_frames =
    [
        new("DATA", static (caller, call) =>
            caller.SendAsync(call, Request.Range.Body, false, caller.Pick<int?>(null, 9))),
        new("DATA with END_STREAM", static (caller, call) => caller.SendAsync(call, Request.Range.Body, true)),
        new("empty DATA with END_STREAM", static (caller, call) => caller.SendAsync(call, [], true)),
        Single("WINDOW_UPDATE", static id => Frame.WindowUpdate(id, 1000)),
        Single("RST_STREAM", static id => Frame.Reset(id)),
        s_priority,
    ];

    private static readonly State[] s_states =
    [
        s_unopened, s_racing, s_halfClosed,
        new("skipped ID", SkipAsync),
        new("reset after the headers", static caller =>
            Task.FromResult(Reset(caller, caller.Open(caller.Headers(Request.Range))))),
        new("reset after END_STREAM", static async caller => Reset(caller, await caller.StartAsync(Request.Put(1)))),
        new("cancelled watch", static async caller => Reset(caller, await caller.StartWatchAsync())),
        new("answered", static async caller => await EndAsync(caller, await caller.StartAsync(Request.Range))),
        new("failed before END_STREAM", static caller =>
            EndAsync(caller, caller.Open(caller.Headers(Request.Missing)))),
        new("rejected headers", static caller =>
            EndAsync(caller, caller.Open([.. caller.Headers(Request.Range), new("grpc-timeout", "soon")]))),
    ];

    /// <summary>
    /// grpc-go treats all trailers as a connection error, and net/http those of a closed stream. Trailers that race
    /// with the response are therefore left out.
    /// </summary>
    public static StepKind Late { get; } = new("late frame", 20,
    [
        .. from state in s_states
           from frame in s_frames.Append(s_trailers)
           where !(state == s_racing && frame == s_trailers) && !(state == s_unopened && frame == s_trailers)
           select new Step(
               $"{state.Name}: {frame.Name}", caller => SendAsync(caller, state, frame), Harmless(state, frame)),
    ]);

    public static StepKind Several { get; } = new("several late frames", 5,
    [
        .. s_states.Select(static state => new Step(
            state.Name,
            caller => SendAsync(caller, state, caller.Random.GetItems(s_frames, 5)),
            state == s_unopened ? Ports.Cleartext : Ports.Both)),
    ]);

    public static StepKind AfterManyStreams { get; } = Delayed("late frames after hundreds of streams", CallManyAsync);

    /// <summary>The only kind that takes seconds, during which it is idle.</summary>
    public static StepKind AfterLease { get; } =
        Delayed("late frames after a lease has expired", static caller => caller.OutliveLeaseAsync(LeaseSeconds));

    private static Ports Harmless(State state, LateFrame frame) =>
        frame == s_trailers ? (state == s_halfClosed ? Ports.Tls : Ports.None)
        : state == s_unopened && frame != s_priority ? Ports.Cleartext
        : Ports.Both;

    private static async Task SendAsync(Caller caller, State state, params LateFrame[] frames)
    {
        Call call = await state.EnterAsync(caller);
        // net/http closes a failed stream only after it has written the response.
        if (frames[0] == s_trailers)
            await caller.RoundTripAsync();
        else if (state != s_unopened)
            await caller.MaybePauseAsync();
        foreach (LateFrame frame in frames)
            await frame.SendAsync(caller, call);
        if (state == s_halfClosed)
            Reset(caller, call);
    }

    /// <summary>Brings a stream into each state, waits, and sends the same frame on each.</summary>
    private static StepKind Delayed(string name, Func<Caller, Task> wait) => new(name, 0,
    [
        .. s_frames.Select(frame => new Step(frame.Name, async caller =>
        {
            List<Call> calls = [];
            foreach (State state in s_states)
                calls.Add(await state.EnterAsync(caller));
            await wait(caller);
            foreach (Call call in calls)
                await frame.SendAsync(caller, call);
            Reset(caller, calls[Array.IndexOf(s_states, s_halfClosed)]);
        })),
    ]);

    private static async Task CallManyAsync(Caller caller)
    {
        Request request = caller.Pick(Request.Range, Request.Missing);
        var calls = new Call[25];
        for (int left = caller.Pick(150, 300, 1100); left > 0; left -= calls.Length)
        {
            for (int i = 0; i < calls.Length; i++)
                calls[i] = await caller.StartAsync(request);
            await caller.JudgeAsync(calls);
        }
    }

    private static async Task<Call> SkipAsync(Caller caller)
    {
        Call[] skipped = [.. Enumerable.Range(0, caller.Pick(1, 2, 500)).Select(_ => caller.Connection.NewCall())];
        await caller.RoundTripAsync();
        return caller.Pick(skipped);
    }

    private static async Task<Call> HalfCloseWatchAsync(Caller caller)
    {
        Call call = await caller.StartWatchAsync();
        await caller.SendAsync(call, [], isLast: true);
        return call;
    }

    private static Task SendTrailersAsync(Caller caller, Call call)
    {
        caller.Connection.QueueHeaders(call, [new("checksum", "0")], true, HeaderStyle.Usual, caller.Random);
        return Task.CompletedTask;
    }

    private static async Task<Call> EndAsync(Caller caller, Call call)
    {
        await caller.EndAsync(call);
        return call;
    }

    private static Call Reset(Caller caller, Call call)
    {
        caller.Connection.Queue(Frame.Reset(call.Id));
        return call;
    }

    private static LateFrame Single(string name, Func<int, Frame> frame) => new(name, (caller, call) =>
    {
        caller.Connection.Queue(frame(call.Id));
        return Task.CompletedTask;
    });

    private sealed record State(string Name, Func<Caller, Task<Call>> EnterAsync);

    private sealed record LateFrame(string Name, Func<Caller, Call, Task> SendAsync);
}
