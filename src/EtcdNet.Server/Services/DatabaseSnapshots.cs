using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Server.Services;

/// <summary>The state of this member as a database file, for clients that save it. Any number at a time.</summary>
internal sealed class DatabaseSnapshots(
    StateMachine.StateMachine machine, Func<Action, bool> runOnApplier, TimeProvider time, ILogger log,
    CancellationToken stopped = default)
{
    private readonly ILogger _log = log.ForContext<DatabaseSnapshots>();

    /// <summary>Told how long the state was pinned for each, also for one that was cut; any thread.</summary>
    public Action<TimeSpan> Sent { get; set; } = static _ => { };

    /// <summary>Sends one.</summary>
    /// <exception cref="EtcdException">Stopped; Compacted when the client is too slow.</exception>
    public Task SendAsync(IResponseStream<SnapshotResponse> responses, CancellationToken cancellation) => SendAsync(_ => responses, cancellation);

    /// <summary>Sends one to who wants to know first which state it is.</summary>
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
