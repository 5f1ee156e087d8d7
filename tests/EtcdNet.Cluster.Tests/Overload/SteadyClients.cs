using System.Collections.Concurrent;
using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Matrix;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>The well-behaved clients: a lease and a watch on each member, writers, and periodic compaction.</summary>
internal sealed class SteadyClients(Endpoints endpoints, CallLog log) : IAsyncDisposable
{
    private const int LeaseSeconds = 60;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<GoClient> _clients = [];
    private readonly List<MatrixLease> _leases = [];
    private readonly List<MatrixWatch> _watches = [];
    private readonly List<Task> _running = [];
    private readonly ConcurrentQueue<StoreEvent> _written = new();
    private TimeSpan _renewalGap;
    private TimeSpan _eventGap;

    public string Summary => $"steady clients: {_written.Count} writes, longest time without a renewal "
        + $"{_renewalGap.TotalSeconds:0.0} s, without an event {_eventGap.TotalSeconds:0.0} s";

    private long OldestRenewal => _leases.Min(static lease => lease.LastRenewal);

    private long OldestEvent => _watches.Min(static watch => watch.LastArrival);

    public async Task StartAsync(LoadData data)
    {
        for (int member = 0; member < endpoints.All.Count; member++)
        {
            GoClient client = Connect($"steady{member}");
            var grant = new LeaseGrantRequest { TTL = LeaseSeconds };
            LeaseGrantResponse lease = (await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant)).Answer;
            _leases.Add(new MatrixLease($"lease{member}", lease.ID, log));
            _watches.Add(new MatrixWatch($"watch{member}", lease.Header.Revision, log));
            _running.Add(_leases[member].KeepAsync(client, _stop.Token));
            _running.Add(_watches[member].FollowAsync(client, _stop.Token));
        }

        _running.Add(WriteAsync(_clients[0], _stop.Token));
        _running.Add(data.CompactAsync(_clients[1], SeenRevision, _stop.Token));
        _running.Add(LoadData.WriteEventsAsync(Connect("events"), _stop.Token));
        await Deadline.UntilAsync(() => Task.FromResult(WereServedAfter(0)), LimitedMember.Patience);
    }

    /// <summary>Returns whether every lease was renewed and every watch got an event after a timestamp.</summary>
    public bool WereServedAfter(long time) => Math.Min(OldestRenewal, OldestEvent) > time;

    /// <summary>Fails if a lease or a watch is lost, or if a member appears to hang.</summary>
    public async Task CheckAsync()
    {
        await Task.WhenAll(_running.Where(static task => task.IsFaulted));
        _renewalGap = new[] { _renewalGap, Stopwatch.GetElapsedTime(OldestRenewal) }.Max();
        _eventGap = new[] { _eventGap, Stopwatch.GetElapsedTime(OldestEvent) }.Max();
        if (_leases.Exists(static lease => lease.HasEnded) || _watches.Exists(static watch => watch.WasLost))
            Assert.Fail($"a lease or watch was lost: {Array.Find(log.Notes, static note => note.Contains("LOST"))}");
        Assert.True(_renewalGap.TotalSeconds < LeaseSeconds, "a lease was not renewed within its TTL");
        Assert.True(_eventGap < LimitedMember.Patience, "a watch or its writer hangs");
    }

    /// <summary>Requires that the leases still exist, and that each watch got every write once and in order.</summary>
    public async Task VerifyAsync(CancellationToken stop)
    {
        long now = Stopwatch.GetTimestamp();
        StoreEvent[] written = [.. _written];
        await Deadline.UntilAsync(
            () => Task.FromResult(
                stop.IsCancellationRequested || (WereServedAfter(now) && SeenRevision() >= written[^1].Revision)),
            LimitedMember.Patience);
        _watches.ForEach(watch => watch.Events.TakeAndCompare(written[^1].Revision, written));
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _clients.ForEach(static client => client.Dispose());
        _stop.Dispose();
    }

    private long SeenRevision() => _watches.Min(static watch => watch.Events.Last);

    private GoClient Connect(string name)
    {
        _clients.Add(new GoClient(name, endpoints, _clients.Count, log) { CallLimit = TimeSpan.FromSeconds(15) });
        return _clients[^1];
    }

    /// <summary>Repeats each idempotent write until it is acknowledged, so that the exact history is known.</summary>
    private async Task WriteAsync(GoClient client, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        TxnRequest write = Registers.EndMarker();
        while (await timer.WaitForNextTickAsync(stop))
        {
            if ((await client.CallAsync<TxnResponse>("KV/Txn", write).WaitAsync(stop)).Value is not { } response)
                continue;
            var created = response.Responses[^1].ResponseRange.Kvs[0];
            _written.Enqueue(new(created.ModRevision, created.Key.ToStringUtf8(), long.Parse(created.Value.Span)));
            write = Registers.EndMarker();
        }
    }
}
