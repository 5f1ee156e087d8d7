using System.Diagnostics;
using System.Net.Security;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Load;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>
/// Sends the requests of a Kubernetes control plane at a fixed rate, to the members in turn. Latency counts from the
/// time at which a request was due. docs/performance.md describes the model.
/// </summary>
internal sealed class Workload : IDisposable
{
    private const int PageKeys = 500, LeaseReuseSeconds = 20, LeaseTtl = 35;

    // A prime, so that the updates visit all pods in an order that differs from that of their creation.
    private const long Stride = 15_485_863;

    private static readonly TimeSpan s_drainTimeout = TimeSpan.FromMinutes(2);

    private readonly KubernetesOptions _options;
    private readonly Resource _nodes, _pods, _events = new("events", 0, 600);
    private readonly List<PipelinedCalls> _all = [];
    private readonly PipelinedCalls[] _writes, _reads, _watches;
    private readonly PipelinedCalls _compactions, _grants;
    private readonly Stopwatch _clock = new();
    private readonly Random _random = new(1);
    private long _revision, _compactTo, _lease;

    public Workload(KubernetesOptions options, IReadOnlyList<Uri> urls, SslClientAuthenticationOptions? tls)
    {
        _options = options;
        (_nodes, _pods) = (new("leases", options.Nodes, 480), new("pods", options.Nodes * 10, 2000));
        (Writes, Reads, Pages) = (new(options.Seconds), new(options.Seconds), new(options.Seconds));
        Events = new(options.Seconds);
        _writes = [.. urls.Select(url => Connect(url, "KV/Txn"))];
        _reads = [.. urls.Select(url => Connect(url, "KV/Range"))];
        _watches = [Connect(urls[^1], "Watch/Watch"), Connect(urls[0], "Watch/Watch")];
        (_compactions, _grants) = (Connect(urls[0], "KV/Compact"), Connect(urls[0], "Lease/LeaseGrant"));

        PipelinedCalls Connect(Uri url, string method)
        {
            _all.Add(new PipelinedCalls(url, $"/etcdserverpb.{method}", tls));
            return _all[^1];
        }
    }

    public Latencies Writes { get; }

    public Latencies Reads { get; }

    public Latencies Pages { get; }

    /// <summary>The time from when an update was due until its watch event arrived.</summary>
    public Latencies Events { get; }

    /// <summary>The number of updates of nodes and pods that were sent.</summary>
    public long Updates { get; private set; }

    /// <summary>The size of the keys and values that were sent after the fill.</summary>
    public long Bytes { get; private set; }

    private double Now => _clock.Elapsed.TotalSeconds;

    /// <summary>Creates the nodes and pods, several in each transaction, and starts to watch them.</summary>
    public void Fill()
    {
        foreach (Resource resource in (Resource[])[_pods, _nodes])
        {
            foreach (int[] numbers in Enumerable.Range(0, resource.Revisions.Length).Chunk(15_000 / resource.Bytes))
            {
                WaitUntil(() => _writes[0] is { HasRoom: true, InFlight: < 100 }, "the fill");
                _writes[0].Start(new TxnRequest { Success = { numbers.Select(one => resource.Put(one)) } }, message =>
                    Array.Fill(resource.Revisions, RevisionOf(message), numbers[0], numbers.Length));
            }
        }
        Drain();
        _compactTo = _revision = Math.Max(_nodes.Revisions.Max(), _pods.Revisions.Max());
        Action<double> arrived = due => Events.Add(due, Now);
        foreach ((PipelinedCalls calls, Resource resource) in _watches.Zip([_nodes, _pods]))
            calls.Start(resource.Watch(_revision + 1), message => resource.OnEvents(message, arrived), isStream: true);
    }

    /// <summary>Runs the load. An overloaded server receives only a part of it.</summary>
    /// <exception cref="IOException">A call failed, or an event was wrong or missing.</exception>
    public void Run()
    {
        Grant();
        Drain();
        (double Rate, Func<long, double, bool> TrySend)[] sources =
        [
            (_options.Nodes / 200.0, (n, due) => Update(_pods, n, due)),
            (_options.Nodes / 200.0, (n, due) => Write(_events.Write(n, 0, _lease), n, due, null)),
            (_options.Nodes / 10.0, (n, due) => Update(_nodes, n, due)),
            (100, (n, due) => Read(new() { Key = _pods.Key(_random.Next(_pods.Revisions.Length)) }, n, due, Reads)),
            (2, (n, due) => Read(NextPage(), n, due, Pages)),
            (1.0 / _options.CompactionInterval, (n, _) => n == 0 || Compact()),
            (1.0 / LeaseReuseSeconds, (n, _) => n == 0 || Grant()),
        ];
        long[] sent = new long[sources.Length];
        _clock.Start();
        for (double now = 0; now < _options.Seconds; now = Now)
        {
            for (int i = 0; i < sources.Length; i++)
            {
                while (sent[i] / sources[i].Rate is var due && due <= now && sources[i].TrySend(sent[i], due))
                    sent[i]++;
            }
            Tick();
        }
        Drain();
        WaitUntil(() => _nodes.HasAllEvents && _pods.HasAllEvents, "an event for every update");
    }

    public void Dispose() => _all.ForEach(static calls => calls.Dispose());

    private bool Update(Resource resource, long sequence, double due)
    {
        long number = sequence * Stride % resource.Revisions.Length;
        long revision = _writes[sequence % _writes.Length].HasRoom
            ? Interlocked.Exchange(ref resource.Revisions[number], 0)
            : 0;
        if (revision == 0)
            return false;
        Updates++;
        resource.OnSent(number, revision, due);
        return Write(resource.Write(number, revision), sequence, due, next => resource.OnUpdated(number, next));
    }

    private bool Write(TxnRequest request, long sequence, double due, Action<long>? written)
    {
        if (_writes[sequence % _writes.Length] is not { HasRoom: true } calls)
            return false;
        Bytes += request.Success[0].RequestPut.Key.Length + request.Success[0].RequestPut.Value.Length;
        calls.Start(request, message =>
        {
            Writes.Add(due, Now);
            long revision = RevisionOf(message);
            written?.Invoke(revision);
        });
        return true;
    }

    private bool Read(RangeRequest request, long sequence, double due, Latencies latencies)
    {
        if (_reads[sequence % _reads.Length] is not { HasRoom: true } calls)
            return false;
        calls.Start(request, message =>
        {
            latencies.Add(due, Now);
            if (message.Length < Math.Max(1, request.Limit) * _pods.Bytes)
                throw new IOException($"keys are missing in the response to {request}");
        });
        return true;
    }

    private RangeRequest NextPage() => new()
    {
        Key = _pods.KeyAt(_random.NextDouble() * (1 - (2.0 * PageKeys / _pods.Revisions.Length))),
        RangeEnd = _pods.End,
        Limit = PageKeys,
        Revision = Volatile.Read(ref _revision),
    };

    // Like the API server, this compacts to the revision of the previous round.
    private bool Compact()
    {
        _compactions.Start(new CompactionRequest { Revision = _compactTo }, static _ => { });
        _compactTo = Volatile.Read(ref _revision);
        return true;
    }

    private bool Grant()
    {
        _grants.Start(new LeaseGrantRequest { TTL = LeaseTtl }, message =>
            Volatile.Write(ref _lease, LeaseGrantResponse.Parser.ParseFrom(message).ID));
        return true;
    }

    private long RevisionOf(ReadOnlySpan<byte> message)
    {
        TxnResponse response = TxnResponse.Parser.ParseFrom(message);
        Volatile.Write(ref _revision, response.Header.Revision);
        return response.Succeeded ? response.Header.Revision : throw new IOException("a comparison failed");
    }

    private void Drain() => WaitUntil(() => _all.TrueForAll(static calls => calls.InFlight == 0), "the responses");

    private void WaitUntil(Func<bool> condition, string subject)
    {
        for (long started = Stopwatch.GetTimestamp(); !condition(); Tick())
        {
            if (Stopwatch.GetElapsedTime(started) > s_drainTimeout)
                throw new IOException($"timed out waiting for {subject}");
        }
    }

    private void Tick()
    {
        _all.ForEach(static calls => calls.Flush());
        SimulatedDelay.Pass(TimeSpan.FromMilliseconds(1));
    }
}
