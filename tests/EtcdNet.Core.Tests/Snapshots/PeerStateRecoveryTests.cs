using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Core.Tests.Snapshots;

/// <summary>
/// Tests how long a member with a corrupted store asks its peers for a snapshot, and which snapshots it rejects.
/// </summary>
public sealed class PeerStateRecoveryTests : IDisposable, ILogEventSink
{
    private readonly ManualTimeProvider _time = new();
    private readonly Source _source = new();
    private readonly ConcurrentQueue<string> _lines = [];

    public void Dispose() => _source.Dispose();

    void ILogEventSink.Emit(LogEvent logEvent) => _lines.Enqueue($"{logEvent.RenderMessage()} {string.Join(' ', logEvent.Properties.OrderBy(static pair => pair.Key).Select(static pair => $"{pair.Key}={pair.Value}"))}");

    [Fact]
    public async Task It_asks_again_with_growing_pauses_until_all_have_refused()
    {
        _source.Answer = static _ => throw new IOException("nobody listens");
        Task<int> asking = Task.Run(() => Ask().Count(static fetch => fetch(null!) is not null));
        int pauses = 0;
        foreach (int seconds in new[] { 1, 2, 4, 8, 16, 32, 60, 60 })
        {
            await WaitsAsync();
            Assert.Equal(2 * ++pauses, _source.Asked.Count);
            Assert.Contains("waiting for a peer to provide one", _lines.Last(), StringComparison.Ordinal);
            Assert.Contains("""peer-urls=["http://127.0.0.1:2", "http://127.0.0.1:3"]""", _lines.Last(), StringComparison.Ordinal);
            if (seconds > 1)
                _time.Advance(TimeSpan.FromSeconds(seconds - 1));
            Assert.Equal(2 * pauses, _source.Asked.Count);
            _time.Advance(TimeSpan.FromSeconds(1));
            await Deadline.UntilAsync(() => _source.Asked.Count == 2 * (pauses + 1), "the others to be asked again");
        }
        await WaitsAsync();
        _source.Answer = static url => throw (url.EndsWith('2') ? new StateRefusedException("no") : new IOException("nobody listens"));
        _time.Advance(TimeSpan.FromMinutes(1));
        await Deadline.UntilAsync(() => _source.Asked.Count == 2 * (pauses + 2), "the others to be asked again");
        await WaitsAsync();
        _source.Answer = static _ => throw new StateRefusedException("no");
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(0, await asking.WaitAsync(Deadline.Limit));
        Assert.Equal((2 * (pauses + 2)) + 1, _source.Asked.Count);
    }

    [Fact]
    public async Task The_end_of_the_process_ends_the_wait()
    {
        _source.Answer = static _ => throw new IOException("nobody listens");
        Task<int> asking = Task.Run(() => Ask().Count(static fetch => fetch(null!) is not null));
        await WaitsAsync();
        await _source.StopAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => asking.WaitAsync(Deadline.Limit));
    }

    [Fact]
    public void The_state_of_a_cluster_of_a_later_release_is_refused()
    {
        var small = new SmallState { ClusterVersion = "3.8.0" };
        var state = new MemoryStream();
        StateStream.Write(state, new StateImage(9, 1, 1, 0, 0, 0, 0, small.ToByteArray()), new MemoryBackend());
        _source.Answer = _ => new MemoryStream(state.ToArray());
        Assert.Equal([null, null], Ask().Select(static fetch => fetch(null!)));
        Assert.Equal(2, _lines.Count(static line => line.Contains(
            "the cluster version is 3.8.0, but this release supports up to 3.7.0", StringComparison.Ordinal)));
    }

    private Task WaitsAsync() => Deadline.UntilAsync(() => _time.ActiveTimers == 1, "a pause");

    private IEnumerable<StateFetcher> Ask()
    {
        var small = new SmallState();
        small.Members.Add(new ulong[] { 1, 2, 3 }.Select(static id => MemberCodec.Write(new Member { Id = id, PeerUrls = [$"http://127.0.0.1:{id}"] })));
        var damaged = new Checkpoint
        {
            Sequence = 1, Generation = 1, StoreDirectory = "", BeginAddress = 0, TailAddress = 0, PageBits = 0, SegmentBits = 0, LiveBytes = 0, PageChecksums = [],
            Image = new StateImage(9, 1, 1, 0, 0, 0, 0, small.ToByteArray()),
        };
        Logger log = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        return new PeerStateRecovery(_source, MemberYard.Options, new SimDisk(), _time, log).SnapshotSources(new WalMetadata(1, 7), [damaged]);
    }

    private sealed class Source : IStateSource, IDisposable
    {
        private readonly CancellationTokenSource _stop = new();

        public CancellationToken Stop => _stop.Token;

        public Func<string, Stream> Answer { get; set; } = static _ => Stream.Null;

        public ConcurrentQueue<string> Asked { get; } = [];

        public Task StopAsync() => _stop.CancelAsync();

        public ulong? Listening { get; private set; }

        public void Listen(ulong member) => Listening = member;

        public Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl, ulong history)
        {
            Assert.Equal((member, $"http://127.0.0.1:{peer}"), (Listening, peerUrl));
            Asked.Enqueue(peerUrl);
            return Answer(peerUrl);
        }

        public void Dispose() => _stop.Dispose();
    }
}
