using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Watch;
using EtcdNet.Core.Watch;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Leases;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Leases;

/// <summary>Applies lease requests to a store, immediately unless a test delays them.</summary>
internal sealed class FakeProposer(LeaseStore store) : StubProposer
{
    private readonly Lock _gate = new();

    /// <summary>All proposed requests, in order.</summary>
    public List<InternalRaftRequest> Proposed { get; } = [];

    /// <summary>An optional callback that is awaited before each request is applied.</summary>
    public Func<InternalRaftRequest, CancellationToken, Task>? Before { get; set; }

    public long[] Revoked
    {
        get
        {
            lock (_gate)
                return [.. Proposed.Where(static one => one.LeaseRevoke is not null).Select(static one => one.LeaseRevoke.ID)];
        }
    }

    public LeaseCheckpoint[] Checkpointed
    {
        get
        {
            lock (_gate)
                return [.. Proposed.Where(static one => one.LeaseCheckpoint is not null).SelectMany(static one => one.LeaseCheckpoint.Checkpoints)];
        }
    }

    public override async ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation)
    {
        lock (_gate)
            Proposed.Add(request);
        if (Before is not null)
            await Before(request, cancellation);
        cancellation.ThrowIfCancellationRequested();
        lock (_gate)
            return Apply(request);
    }

    private IMessage Apply(InternalRaftRequest request)
    {
        if (request.LeaseGrant is { } grant)
        {
            Lease lease = store.Grant(grant.ID, grant.TTL);
            return new LeaseGrantResponse { ID = lease.Id, TTL = lease.Ttl };
        }
        if (request.LeaseRevoke is { } revoke)
        {
            store.Remove(revoke.ID);
            return new LeaseRevokeResponse { Header = new ResponseHeader { Revision = 42 } };
        }
        foreach (LeaseCheckpoint checkpoint in request.LeaseCheckpoint.Checkpoints)
            store.Checkpoint(checkpoint.ID, checkpoint.RemainingTTL);
        return new LeaseCheckpointResponse();
    }

    private sealed class LeaseCheckpointResponse : IMessage
    {
        public Google.Protobuf.Reflection.MessageDescriptor Descriptor => LeaseRevokeResponse.Descriptor;

        public int CalculateSize() => 0;

        public void MergeFrom(CodedInputStream input) => throw new NotSupportedException();

        public void WriteTo(CodedOutputStream output)
        {
        }
    }
}

/// <summary>The lease service of one member, on a manual clock.</summary>
internal sealed class LeaseWorld : IDisposable
{
    public const int MinTtl = 2;

    public LeaseWorld(LeaseExpirerOptions? options = null, IPeerClient? forwarder = null, ILeaseGuard? guard = null)
    {
        Leases = new LeaseStore(MinTtl);
        Proposer = new FakeProposer(Leases);
        Expirer = new LeaseExpirer(Leases, Proposer, Consensus, Consensus, Time, options ?? new LeaseExpirerOptions(), Logger.None);
        Monitor = new LeaderMonitor(Consensus, Time, TimeSpan.FromSeconds(1));
        Router = new LeaseRouter(
            Expirer, Consensus, Consensus, () => forwarder, new(), Time, TimeSpan.FromSeconds(7),
            TimeSpan.FromSeconds(1));
        Service = new LeaseService(
            Proposer, Consensus, Expirer, Router, History, Headers, Monitor, guard, static _ => default,
            new(), Stopping.Token);
    }

    public ManualTimeProvider Time { get; } = new();

    public FakeConsensus Consensus { get; } = new();

    public FakeStore History { get; } = new();

    public FakeHeaders Headers { get; } = new();

    public LeaseStore Leases { get; }

    public FakeProposer Proposer { get; }

    public LeaseExpirer Expirer { get; }

    public LeaderMonitor Monitor { get; }

    public LeaseRouter Router { get; }

    public LeaseService Service { get; }

    public CancellationTokenSource Stopping { get; } = new();

    public static CallContext Context { get; } = new();

    /// <summary>Promotes the expirer, as when the member is the leader and has applied all entries.</summary>
    public void Promote(TimeSpan extend) => Assert.True(Expirer.Promote(Consensus.Current.Term, extend));

    public void Seconds(double seconds) => OutsideOfContext(() =>
    {
        Time.Advance(TimeSpan.FromSeconds(seconds));
        return true;
    });

    /// <summary>Returns a lease's remaining TTL. The call runs through <see cref="OutsideOfContext"/>.</summary>
    public Task<long> RemainingAsync(long id) => OutsideOfContext(() => AskAsync(id));

    /// <summary>
    /// Runs a function without the test's synchronization context, so that timer continuations run inline. With the
    /// context they would be queued, and the clock could get arbitrarily far ahead of them.
    /// </summary>
    private static T OutsideOfContext<T>(Func<T> run)
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            return run();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    private async Task<long> AskAsync(long id) =>
        (await Service.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id }, Context)).TTL;

    public void Dispose()
    {
        Stopping.Cancel();
        Expirer.Dispose();
        Monitor.Dispose();
        Stopping.Dispose();
    }
}
