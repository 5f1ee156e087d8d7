using EtcdNet.Cluster.Tests.Load;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>
/// Keeps a cluster under load through phases with one fault each, and verifies the history after each phase. Watchers
/// and lease holders run across all phases. Not thread-safe.
/// </summary>
internal sealed class FaultSession : IAsyncDisposable
{
    private const int Clients = 6;
    private readonly Random _random;
    private readonly HistoryJudge _judge = new();
    private readonly List<EventWatcher> _watchers = [];
    private readonly List<LeaseHolder> _holders = [];
    private long _judged;
    private int _phase;

    public FaultSession(ProcessCluster cluster, int seed)
    {
        Cluster = cluster;
        _random = new Random(seed);
        Endpoints = new Endpoints(cluster.Members.Select(static member => member.Server.ClientUrl));
        for (int i = 0; i < 2; i++)
            _watchers.Add(new EventWatcher($"w{i}", i, Endpoints));
        for (int i = 0; i < 3; i++)
            _holders.Add(new LeaseHolder(i, _random.Next(), Endpoints));
        _watchers.ForEach(static watcher => watcher.Start());
        _holders.ForEach(static holder => holder.Start());
    }

    public ProcessCluster Cluster { get; }

    /// <summary>The endpoints that clients use.</summary>
    public Endpoints Endpoints { get; }

    /// <summary>The number of operations verified.</summary>
    public long Operations { get; private set; }

    /// <summary>The number of leases that expired correctly and the number of renewals.</summary>
    public (int Ended, int Renewals) Leases => (_holders.Sum(static holder => holder.Ended), _holders.Sum(static holder => holder.Renewals));

    /// <summary>
    /// Runs one phase: starts clients, injects the fault, waits for recovery, stops the clients and verifies the
    /// history. Returns a one-line summary.
    /// </summary>
    public async Task<string> RunPhaseAsync(string name, Func<LoadProgress, Random, Task> fault)
    {
        int phase = ++_phase;
        ulong term = await TermAsync();
        var (registers, progress) = (new Registers(phase), new LoadProgress());
        using var stop = new CancellationTokenSource();
        RegisterClient[] clients = [.. Enumerable.Range(0, Clients).Select(i => new RegisterClient($"p{phase}c{i}", _random.Next(), Endpoints, registers, progress))];
        Task[] running = [.. clients.Select(client => client.RunAsync(stop.Token))];
        try
        {
            await progress.MoreWritesAsync(10);
            await fault(progress, _random);
            await Cluster.HealthyAsync();
            await progress.MoreWritesAsync(10);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(running).WaitAsync(TimeSpan.FromSeconds(60));
            Array.ForEach(clients, static client => client.Dispose());
        }

        List<ClientOperation> operations = [.. clients.SelectMany(static client => client.Operations)];
        await JudgeAsync(operations);
        int open = operations.Count(static operation => operation.Register.IsUnknown);
        return $"{name}: {progress.Writes} writes, {progress.Reads} reads, {open} without an answer, no write for {progress.LongestGap.TotalMilliseconds:0} ms at most, {await TermAsync() - term} terms";
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (EventWatcher watcher in _watchers)
            await watcher.DisposeAsync();
        foreach (LeaseHolder holder in _holders)
            await holder.DisposeAsync();
    }

    private async Task<ulong> TermAsync() => (await Cluster.AskAnyAsync(static client => client.StatusAsync())).RaftTerm;

    private async Task JudgeAsync(List<ClientOperation> operations)
    {
        // Write a marker key to end the phase. Later revisions belong to the next phase.
        long value = Registers.NextValue();
        string key = $"{Registers.Prefix}end/{_phase}/{value}";
        var end = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8($"{value}") };
        long last = (await Cluster.AskAnyAsync(client => PutOnceAsync(client, end))).Kvs[0].ModRevision;
        List<StoreEvent> truth = await TruthAsync(last);
        List<StoreEvent> registers = [.. truth.Where(change => change.Key != key)];
        _judge.Judge(operations, registers);
        foreach (EventWatcher watcher in _watchers)
            await watcher.CatchUpAsync(last, truth);
        foreach (LeaseHolder holder in _holders)
            await holder.CheckAsync();
        await CompareHashesAsync(last);
        Operations += operations.Count;
        _judged = last;
        // Compact the verified history, so that a member that was down for long cannot catch up from individual events.
        if (_phase % 3 == 0)
            await Cluster.AskAnyAsync(client => CompactAsync(client, last));
    }

    /// <summary>Puts the key only if it does not exist, which makes retries safe.</summary>
    private static async Task<GrpcReply<RangeResponse>> PutOnceAsync(EtcdClient client, PutRequest put)
    {
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare { Key = put.Key, Target = Compare.Types.CompareTarget.Create, Result = Compare.Types.CompareResult.Equal, CreateRevision = 0 });
        txn.Success.Add(new RequestOp { RequestPut = put });
        var done = await client.TxnAsync(txn);
        return done.Status == Protocol.GrpcStatus.OK
            ? await client.RangeAsync(new RangeRequest { Key = put.Key })
            : new GrpcReply<RangeResponse>(done.Status, done.Message, null);
    }

    private static async Task<GrpcReply<CompactionResponse>> CompactAsync(EtcdClient client, long revision)
    {
        var reply = await client.CompactAsync(new CompactionRequest { Revision = revision });
        // An earlier attempt succeeded, but its response was lost.
        return reply.Message.Contains("required revision has been compacted", StringComparison.Ordinal)
            ? new GrpcReply<CompactionResponse>(Protocol.GrpcStatus.OK, "", new CompactionResponse())
            : reply;
    }

    /// <summary>Reads the events since the last phase and verifies that all members report the same ones.</summary>
    private async Task<List<StoreEvent>> TruthAsync(long last)
    {
        List<StoreEvent>? truth = null;
        foreach (ClusterMember member in Cluster.Members)
        {
            List<StoreEvent> events = await EventWatcher.ReadAsync(member.Server.ClientUrl, _judged + 1, last);
            truth ??= events;
            if (!truth.SequenceEqual(events))
                throw new HistoryException($"{member} has another history than {Cluster.Members[0]} between revisions {_judged + 1} and {last}");
        }

        return truth!;
    }

    private async Task CompareHashesAsync(long revision)
    {
        string hashes = "";
        try
        {
            await Deadline.UntilAsync(AreEqualAsync, TimeSpan.FromSeconds(60));
        }
        catch (TimeoutException)
        {
            throw new HistoryException($"the members differ at revision {revision}: {hashes}");
        }

        // Hashes are comparable only after all members have finished the same compaction.
        async Task<bool> AreEqualAsync()
        {
            var answers = new List<HashKVResponse>();
            foreach (ClusterMember member in Cluster.Members)
            {
                using var client = new EtcdClient(member.Server.ClientUrl);
                answers.Add((await client.HashKvAsync(revision)).Answer);
            }

            hashes = string.Join("; ", answers);
            return answers.Select(static answer => (answer.Hash, answer.CompactRevision)).Distinct().Count() == 1;
        }
    }
}
