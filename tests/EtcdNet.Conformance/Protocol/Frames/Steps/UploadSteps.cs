using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>Requests that arrive slowly or are large.</summary>
internal static class UploadSteps
{
    public static StepKind Slow { get; } = new("slow upload", 6,
    [
        new("interleaved DATA frames", InterleaveAsync),
        new("pauses within frames", PauseWithinFramesAsync),
        new("one byte per write", TrickleAsync),
        new("cancelled, with DATA in flight", CancelAsync),
    ]);

    public static StepKind Large { get; } = new("large put", 0, [new("700 kB", PutLargeAsync)]);

    private static async Task InterleaveAsync(Caller caller)
    {
        List<(Call Call, byte[] Unsent)> uploads = [];
        for (int left = caller.Pick(1, 2, 4); left > 0; left--)
        {
            Request request = Request.Put(caller.Pick(1, 300, 12_000));
            uploads.Add((caller.Open(caller.Headers(request)), request.Body));
        }

        Call[] calls = [.. uploads.Select(static upload => upload.Call)];
        while (uploads.Count > 0)
        {
            int at = caller.Random.Next(uploads.Count);
            (Call call, byte[] unsent) = uploads[at];
            int size = Math.Min(unsent.Length, caller.Pick(0, 1, 4, caller.Random.Next(unsent.Length), unsent.Length));
            bool isLast = size == unsent.Length && caller.Pick(true, false);
            await caller.SendAsync(call, unsent[..size], isLast, caller.Pick<int?>(null, null, 3));
            uploads[at] = (call, unsent[size..]);
            if (isLast)
                uploads.RemoveAt(at);
            if (caller.Random.Next(4) == 0)
                await caller.RoundTripAsync();
        }

        await caller.JudgeAsync(calls);
    }

    /// <summary>The watch must receive events while the server waits for the rest of a frame.</summary>
    private static async Task PauseWithinFramesAsync(Caller caller)
    {
        (Call call, int left) = await QueuePutAsync(caller);
        for (int pauses = 0; pauses < 4 && left > 1; pauses++)
        {
            int size = caller.Random.Next(1, caller.Pick(Math.Min(left, 12), left));
            await caller.Connection.WriteAsync(size);
            left -= size;
            await caller.CheckSilentlyAsync();
        }

        await caller.JudgeAsync(call);
    }

    private static async Task TrickleAsync(Caller caller)
    {
        (Call call, int bytes) = await QueuePutAsync(caller);
        for (int i = 0; i < Math.Min(bytes, 120); i++)
            await caller.Connection.WriteAsync(1);
        await caller.JudgeAsync(call);
    }

    /// <summary>Queues only a small put, and returns its size.</summary>
    private static async Task<(Call Call, int Bytes)> QueuePutAsync(Caller caller)
    {
        Request request = Request.Put(30);
        await caller.Connection.WaitAsync(static () => true);
        Call call = caller.Open(caller.Headers(request), HeaderStyle.Choose(caller.Random));
        // Every server keeps the connection's window far larger than this frame.
        caller.Connection.Queue(Frame.Data(call.Id, request.Body, isLast: true));
        return (call, caller.Connection.Unsent);
    }

    private static async Task CancelAsync(Caller caller)
    {
        Request request = Request.Put(100_000);
        Call call = caller.Open(caller.Headers(request));
        int before = caller.Random.Next(4);
        foreach ((int index, byte[] chunk) in request.Body.Chunk(15_000).Take(4).Index())
        {
            if (index == before)
            {
                await caller.MaybePauseAsync();
                caller.Connection.Queue(Frame.Reset(call.Id));
            }

            await caller.SendAsync(call, chunk, isLast: false);
        }
    }

    /// <summary>
    /// Sends all that the windows allow without reading, as a distant client would, and counts the waits for more.
    /// </summary>
    private static async Task PutLargeAsync(Caller caller)
    {
        Request request = Request.Put(700_000);
        FrameConnection connection = caller.Connection;
        Call call = caller.Open(caller.Headers(request));
        for (int sent = 0; sent < request.Body.Length && call.Result is null;)
        {
            int wanted = Math.Min(request.Body.Length - sent, Frame.PayloadBytesMax);
            int size = (int)Math.Min(wanted, connection.Room(call));
            if (size > 0)
            {
                connection.Queue(Frame.Data(call.Id, request.Body[sent..(sent += size)], sent == request.Body.Length));
                continue;
            }

            caller.Stalls++;
            await connection.WaitAsync(() => connection.Room(call) > 0 || call.Result is not null);
            // Collects the other window updates of this round trip. This request has no DATA, so it needs no window.
            await caller.EndAsync(caller.Open(caller.Headers(Request.Missing), isLast: true));
        }

        await caller.JudgeAsync(call);
    }
}
