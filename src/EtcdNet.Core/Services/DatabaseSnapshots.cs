using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Streams this member's state as an etcd database file. The memory budget limits the concurrent snapshots.
/// </summary>
internal sealed class DatabaseSnapshots(
    StateMachine.StateMachine machine, Func<Action, bool> runOnApplier, WorkLanes lanes, TimeProvider time, ILogger log,
    CancellationToken stopped = default)
{
    // The buffers grow to a few copies of the largest record, whose size is unknown.
    private const long BufferBytesMin = 512 << 10;
    private const long BufferBytesMax = 10 << 20;
    private const long RecordCopies = 6;
    private const long LeaseBytes = 128;

    private readonly ILogger _log = log.ForContext<DatabaseSnapshots>();

    /// <summary>
    /// Called, on any thread, with how long each snapshot pinned the state, even if the transfer failed.
    /// </summary>
    public Action<TimeSpan> Sent { get; set; } = static _ => { };

    /// <summary>The estimated memory of one snapshot of the current state.</summary>
    public long MemoryBytes =>
        Math.Min(BufferBytesMin + (RecordCopies * machine.Backend.SizeInUseInBytes), BufferBytesMax)
        + PinnedHistory.WindowBytesFor(machine.Store.Footprint.Revisions) + (LeaseBytes * machine.Leases.Count);

    /// <summary>Sends a snapshot to a client.</summary>
    /// <exception cref="EtcdException">Stopped; Compacted when the client is too slow.</exception>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    /// <remarks><paramref name="authorize"/> runs after the state is pinned, and before anything is sent.</remarks>
    public async Task SendAsync(IResponseStream<SnapshotResponse> responses, CallContext call, Func<Task> authorize)
    {
        using var memory = new MemoryReservation(call.Memory.Account);
        await memory.ReserveAsync(MemoryBytes, call.Cancellation).ConfigureAwait(false);
        await SendAsync(_ => new PacedStream(responses, memory), authorize, call.Cancellation).ConfigureAwait(false);
    }

    /// <summary>Pins the state, passes it to <c>open</c>, and sends the snapshot to the returned stream.</summary>
    /// <exception cref="EtcdException">Stopped; Compacted when the client is too slow.</exception>
    public Task SendAsync(Func<PinnedState, IResponseStream<SnapshotResponse>> open, CancellationToken cancellation) =>
        SendAsync(open, authorize: null, cancellation);

    private async Task SendAsync(
        Func<PinnedState, IResponseStream<SnapshotResponse>> open, Func<Task>? authorize,
        CancellationToken cancellation)
    {
        PinnedState state = await PinAsync(cancellation).ConfigureAwait(false);
        long started = time.GetTimestamp();
        bool isSmall = machine.Store.Footprint.Revisions + state.Leases.Count <= LongWork.ShortItemsMax;
        using (var streamer = new SnapshotStreamer(state, open(state), lanes, time, _log) { IsSmall = isSmall })
        {
            await (authorize?.Invoke() ?? Task.CompletedTask).ConfigureAwait(false);
            try
            {
                await streamer.RunAsync(cancellation).ConfigureAwait(false);
            }
            finally
            {
                Sent(time.GetElapsedTime(started));
            }
        }
    }

    private Task<PinnedState> PinAsync(CancellationToken cancellation) =>
        StageCall.RunAsync(runOnApplier, machine.Pin, static state => state.Dispose(), stopped, cancellation);

    /// <summary>Attributes the time of writes to the client, but not the time for generating the file.</summary>
    private sealed class PacedStream(IResponseStream<SnapshotResponse> inner, MemoryReservation memory)
        : IResponseStream<SnapshotResponse>
    {
        public ValueTask WriteAsync(SnapshotResponse message, CancellationToken cancellation) =>
            WaitAsync(inner.WriteAsync(message, cancellation));

        public ValueTask WriteAsync(IReadOnlyList<SnapshotResponse> messages, CancellationToken cancellation) =>
            WaitAsync(inner.WriteAsync(messages, cancellation));

        private async ValueTask WaitAsync(ValueTask write)
        {
            memory.IsPacedByClient = true;
            await write.ConfigureAwait(false);
            memory.IsPacedByClient = false;
        }
    }
}
