using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Consensus.Apply;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Server.Backups;

/// <summary>
/// Streams this member's state as an etcd database file. Any number of snapshots can be sent concurrently.
/// </summary>
internal sealed class DatabaseSnapshots(
    StateMachine.StateMachine machine, Func<Action, bool> runOnApplier, TimeProvider time, ILogger log,
    CancellationToken stopped = default)
{
    private readonly ILogger _log = log.ForContext<DatabaseSnapshots>();

    /// <summary>
    /// Called, on any thread, with how long each snapshot pinned the state, even if the transfer failed.
    /// </summary>
    public Action<TimeSpan> Sent { get; set; } = static _ => { };

    /// <summary>Sends a snapshot.</summary>
    /// <exception cref="EtcdException">Stopped; Compacted when the client is too slow.</exception>
    public Task SendAsync(IResponseStream<SnapshotResponse> responses, CancellationToken cancellation) => SendAsync(_ => responses, cancellation);

    /// <summary>Pins the state, passes it to <c>open</c>, and sends the snapshot to the returned stream.</summary>
    /// <exception cref="EtcdException">Stopped; Compacted when the client is too slow.</exception>
    public async Task SendAsync(Func<PinnedState, IResponseStream<SnapshotResponse>> open, CancellationToken cancellation)
    {
        PinnedState state = await PinAsync(cancellation).ConfigureAwait(false);
        long started = time.GetTimestamp();
        using (var streamer = new SnapshotStreamer(state, open(state), time, _log))
        {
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
}
