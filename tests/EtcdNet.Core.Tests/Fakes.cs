using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Tests;

/// <summary>Timeouts for waiting on other threads. Do not use them to wait for time to pass.</summary>
internal static class Deadline
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private const int YieldsMax = 100;

    /// <summary>Waits until another thread makes a condition true.</summary>
    public static async Task UntilAsync(Func<bool> condition, string what, TimeSpan? limit = null)
    {
        long end = Environment.TickCount64 + (long)(limit ?? Limit).TotalMilliseconds;
        using var polls = new PeriodicTimer(TimeSpan.FromMilliseconds(2));
        for (int checks = 0; !condition(); checks++)
        {
            Assert.True(Environment.TickCount64 < end, $"waited too long for: {what}");
            // Most waits are short. A long one must leave the processor to the threads that it waits for.
            if (checks < YieldsMax)
                await Task.Yield();
            else
                await polls.WaitForNextTickAsync();
        }
    }
}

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
