using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Tests.Support;

/// <summary>A receiver that records all calls from the transport.</summary>
internal class RecordingReceiver : SilentReceiver
{
    private int _gone;
    private int _removedFromCluster;

    public ConcurrentQueue<(ulong Peer, Message Message)> Messages { get; } = new();

    public ConcurrentQueue<(ulong Peer, bool Ok)> SnapshotReports { get; } = new();

    public ConcurrentQueue<ulong> Unreachable { get; } = new();

    public ConcurrentDictionary<ulong, bool> Removed { get; } = new();

    /// <summary>The result returned for every message.</summary>
    public ReceiveResult Verdict { get; set; } = ReceiveResult.Taken;

    /// <summary>Reads the state of a snapshot; may throw.</summary>
    public Func<Stream, ReceiveResult>? ReadState { get; set; }

    public byte[] State { get; private set; } = [];

    public int Gone => Volatile.Read(ref _gone);

    public int RemovedFromClusterCalls => Volatile.Read(ref _removedFromCluster);

    public override ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null)
    {
        Messages.Enqueue((peer, message));
        return Verdict;
    }

    public override ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state)
    {
        if (ReadState is { } read)
            return read(state);
        using var all = new MemoryStream();
        state.CopyTo(all);
        State = all.ToArray();
        Messages.Enqueue((peer, message));
        return Verdict;
    }

    public override void ReportUnreachable(ulong peer) => Unreachable.Enqueue(peer);

    public override void ReportSnapshot(ulong peer, bool ok) => SnapshotReports.Enqueue((peer, ok));

    public override bool IsRemoved(ulong member) => Removed.ContainsKey(member);

    public override void ReportGone(ulong peer) => Interlocked.Increment(ref _gone);

    public override void RemovedFromCluster() => Interlocked.Increment(ref _removedFromCluster);
}
