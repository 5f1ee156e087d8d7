using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Transport;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Tests.Support;

/// <summary>
/// A Raft node with an in-memory log and its own thread, but no store. It can lead or follow real members.
/// </summary>
internal sealed class RaftMember : SilentReceiver, IRaftStorage, IDisposable
{
    private readonly BlockingCollection<Action> _inbox = [];
    private readonly List<Entry> _log = [];
    private readonly Snapshot _start;
    private readonly ITimer _timer;
    private readonly Thread _thread;
    private readonly Func<PeerTransport> _transport;
    private RaftNode? _raft;
    private volatile Exception? _failure;

    /// <summary>Creates and starts the member.</summary>
    /// <param name="id">The member ID.</param>
    /// <param name="start">The initial snapshot of the new cluster.</param>
    /// <param name="transport">Called when the first message is sent.</param>
    public RaftMember(ulong id, SnapshotMetadata start, Func<PeerTransport> transport)
    {
        _start = new Snapshot(start, default);
        _transport = transport;
        _raft = new RaftNode(
            new RaftOptions { Id = id, ElectionTick = 1_000_000, PreVote = true, CheckQuorum = true, Random = new Random(1), Applied = start.Index }, this);
        _thread = new Thread(Run) { IsBackground = true, Name = "raft-member" };
        _timer = TimeProvider.System.CreateTimer(_ => Post(r => r.Tick()), null, TimeSpan.FromMilliseconds(100), TimeSpan.FromMilliseconds(100));
        _thread.Start();
    }

    /// <summary>Payloads of applied entries.</summary>
    public ConcurrentQueue<byte[]> Applied { get; } = new();

    public ulong Leader { get; private set; }

    public ulong Term { get; private set; }

    /// <summary>Runs an action on the Raft thread.</summary>
    public void Post(Action<RaftNode> action)
    {
        if (!_inbox.IsAddingCompleted)
            _inbox.TryAdd(() => action(_raft!));
    }

    public void ThrowIfFailed() => Assert.Null(_failure);

    public override ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null)
    {
        Post(r => r.Step(message));
        return ReceiveResult.Taken;
    }

    public override void ReportUnreachable(ulong peer) => Post(r => r.ReportUnreachable(peer));

    public override void ReportSnapshot(ulong peer, bool ok) => Post(r => r.ReportSnapshot(peer, ok));

    public void Dispose()
    {
        _timer.Dispose();
        _inbox.CompleteAdding();
        _thread.Join();
        _inbox.Dispose();
    }

    ulong IRaftStorage.FirstIndex => _start.Metadata.Index + 1;

    ulong IRaftStorage.LastIndex => _start.Metadata.Index + (ulong)_log.Count;

    (HardState HardState, ConfState ConfState) IRaftStorage.InitialState() =>
        (new HardState(_start.Metadata.Term, 0, _start.Metadata.Index), _start.Metadata.ConfState);

    IReadOnlyList<Entry> IRaftStorage.Entries(ulong low, ulong high, ulong maxBytes) =>
        _log.GetRange((int)(low - _start.Metadata.Index - 1), (int)(high - low));

    ulong IRaftStorage.Term(ulong index) =>
        index == _start.Metadata.Index ? _start.Metadata.Term : _log[(int)(index - _start.Metadata.Index - 1)].Term;

    Snapshot IRaftStorage.Snapshot() => _start;

    private void Run()
    {
        try
        {
            foreach (var action in _inbox.GetConsumingEnumerable())
            {
                action();
                while (_raft!.HasReady)
                    Work(_raft.Ready());
            }
        }
        catch (Exception e)
        {
            _failure = e;
        }
    }

    private void Work(Ready ready)
    {
        if (ready.Entries.Count > 0)
        {
            var at = (int)(ready.Entries[0].Index - _start.Metadata.Index - 1);
            _log.RemoveRange(at, _log.Count - at);
            _log.AddRange(ready.Entries);
        }

        foreach (var message in ready.Messages)
            _transport().Send(message);
        foreach (var entry in ready.CommittedEntries)
        {
            if (entry.Type == EntryType.Normal && !entry.Data.IsEmpty)
                Applied.Enqueue(entry.Data.ToArray());
        }

        _raft!.Advance();
        (Leader, Term) = (_raft.Leader, _raft.Term);
    }
}
