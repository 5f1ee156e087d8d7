using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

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

    /// <summary>Starts the watchers and lease holders. Clients use the given members, or else all.</summary>
    public FaultSession(ProcessCluster cluster, int seed, IEnumerable<ClusterMember>? serving = null)
    {
        Cluster = cluster;
        _random = new Random(seed);
        Endpoints = new Endpoints((serving ?? cluster.Members).Select(static member => member.Server.ClientUrl))
        {
            Tls = cluster.RootEndpoints.Tls,
        };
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
        TxnRequest end = Registers.EndMarker();
        long last = Registers.RevisionOf(await Cluster.AskAnyAsync(client => client.TxnAsync(end)));
        List<StoreEvent> truth =
            await EventWatcher.ReadAgreedAsync(Cluster.RootEndpoints.All, _judged + 1, last, Endpoints.Tls);
        _judge.Judge(operations, truth[..^1]);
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

    private static async Task<GrpcReply<CompactionResponse>> CompactAsync(EtcdClient client, long revision)
    {
        var reply = await client.CompactAsync(new CompactionRequest { Revision = revision });
        // An earlier attempt succeeded, but its response was lost.
        return reply.Message.Contains("required revision has been compacted", StringComparison.Ordinal)
            ? new GrpcReply<CompactionResponse>(Protocol.GrpcStatus.OK, "", new CompactionResponse())
            : reply;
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
                using var client = new EtcdClient(member.Server.ClientUrl, Endpoints.Tls);
                answers.Add((await client.HashKvAsync(revision)).Answer);
            }

            hashes = string.Join("; ", answers);
            return answers.Select(static answer => (answer.Hash, answer.CompactRevision)).Distinct().Count() == 1;
        }
    }
}
