using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Tests;

internal sealed class FakeHeaders : IHeaderSource
{
    public ulong Term { get; set; } = 2;

    public ResponseHeader Header(long revision)
    {
        var header = new ResponseHeader { Revision = revision };
        Complete(header);
        return header;
    }

    public void Complete(ResponseHeader header) => (header.ClusterId, header.MemberId, header.RaftTerm) = (7, 1, Term);
}

internal sealed class FakeConsensus : IConsensusStatus, IReadIndexGate
{
    private readonly Lock _gate = new();
    private ConsensusStatus _current = new(1, 7, 1, 2, 10, 10, false);
    private int _waits;

    public ConsensusStatus Current
    {
        get
        {
            lock (_gate)
                return _current;
        }

        set
        {
            lock (_gate)
                _current = value;
        }
    }

    public Func<ValueTask>? OnWait { get; set; }

    public int Waits => Volatile.Read(ref _waits);

    public ValueTask WaitAsync(CancellationToken cancellation)
    {
        Interlocked.Increment(ref _waits);
        cancellation.ThrowIfCancellationRequested();
        return OnWait?.Invoke() ?? ValueTask.CompletedTask;
    }
}
