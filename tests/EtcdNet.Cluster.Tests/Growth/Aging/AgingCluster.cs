using System.Text.RegularExpressions;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>What happens to the members in a round, besides the workload.</summary>
internal enum AgingEvent
{
    CatchUpAfterPause,
    CatchUpAfterStop,
    Replacement,
    LeaderMove,
    Restart,
    Crash,
}

/// <summary>Runs the rounds of <see cref="AgingTests"/>. A round fails without evidence of its event.</summary>
/// <remarks>
/// A restart hides a leak of memory, and a snapshot hides a leak in the store. The members therefore have roles: the
/// first keeps its process, the second keeps its store, and only the third is replaced.
/// </remarks>
internal sealed partial class AgingCluster : IDisposable
{
    /// <summary>Far more than the padding of a store's pages, which is less than one value for each.</summary>
    private const long CompactedBytesMin = 256 << 10;

    /// <summary>Dead space below 4 MiB is never collected, and neither is the newest page of 4 MiB.</summary>
    private const long UncollectedBytesMax = 8 << 20;

    private const int KilledExitCode = 128 + 9;

    private readonly ProcessCluster _cluster;
    private readonly Random _random;
    private readonly AgingClient _client;
    private readonly Workload _workload;
    private readonly ClusterMember[] _all;

    public AgingCluster(ProcessCluster cluster, Random random)
    {
        (_cluster, _random, _all) = (cluster, random, [.. cluster.Members]);
        _client = new AgingClient(cluster);
        _workload = new Workload(_client, random);
    }

    /// <summary>For each catch-up and replacement, the bytes of compacted records in its snapshot.</summary>
    public List<long> CompactedBytesReceived { get; } = [];

    private ClusterMember KeepsProcess => _all[0];

    private ClusterMember KeepsStore => _all[1];

    private ClusterMember Replaceable => _all[2];

    private ExpectedStore Expected => _workload.Expected;

    public Task FillAsync() => _workload.FillAsync(KeepsProcess);

    /// <summary>Runs a round, after which the members have only the live data. Returns their statuses.</summary>
    public async Task<StatusResponse[]> RunRoundAsync(AgingEvent kind)
    {
        long oldest = await (kind switch
        {
            AgingEvent.CatchUpAfterPause => CatchUpAfterPauseAsync(),
            AgingEvent.CatchUpAfterStop => CatchUpAfterStopAsync(),
            AgingEvent.Replacement => ReplaceAsync(),
            AgingEvent.LeaderMove => MoveLeaderAsync(),
            _ => RestartAsync(isKilled: kind == AgingEvent.Crash),
        });
        await AgreeAsync(_all);
        var pairs = Expected.At(oldest);
        await Task.WhenAll(_all.Select(member => _client.ExpectAsync(member, oldest, pairs)));

        await _workload.CompactAsync(_all[_random.Next(_all.Length)], Expected.Revision);
        await AgreeAsync(_all);
        return await Task.WhenAll(_all.Select(CollectedAsync));
    }

    /// <summary>Kills all members at once. They must recover the same state from their aged directories.</summary>
    public async Task CrashAllAsync()
    {
        await Task.WhenAll(_cluster.Select(static server => server.KillAsync()));
        await HistorySteps.StartAllAsync(_cluster);
        await AgreeAsync(_all);
        var pairs = Expected.At(Expected.Revision);
        await Task.WhenAll(_all.Select(member => _client.ExpectAsync(member, Expected.Revision, pairs)));
    }

    public void Dispose() => _client.Dispose();

    [GeneratedRegex(@"replaced by the leader's snapshot at entry (\d+)", RegexOptions.RightToLeft)]
    private static partial Regex LastSnapshot();

    private async Task<long> CatchUpAfterPauseAsync()
    {
        ClusterMember[] others = [KeepsStore, Replaceable];
        _random.Shuffle(others);
        await _cluster.LeadAsync(others[0]);
        await KeepsProcess.Server.FreezeAsync();
        // The old leader would fill the paused member's socket with entries, and keep the rest for it.
        await _client.MoveLeaderAsync(others[0], others[1]);
        return await ChurnWithoutAsync(KeepsProcess, () =>
        {
            KeepsProcess.Server.Thaw();
            return Task.CompletedTask;
        });
    }

    private async Task<long> CatchUpAfterStopAsync()
    {
        Assert.Equal(0, await Replaceable.Server.TerminateAsync());
        return await ChurnWithoutAsync(Replaceable, Replaceable.Server.StartAsync);
    }

    private async Task<long> ReplaceAsync()
    {
        ulong oldId = (await _client.StatusAsync(Replaceable)).Header.MemberId;
        await Replaceable.Server.KillAsync();
        await _cluster.LeaderAsync();
        await Members.RemoveAsync(_cluster, oldId);
        return await ChurnWithoutAsync(Replaceable, async () =>
        {
            await Members.AddAsync(_cluster, Replaceable.Server.PeerUrl, isLearner: true);
            await _cluster.RejoinAsync(Replaceable);
            await Replaceable.Server.StartAsync();
            await Members.PromoteAsync(_cluster, (await _client.StatusAsync(Replaceable)).Header.MemberId);
            IReadOnlyList<Member> members = await Members.ListAsync(_cluster);
            Assert.Equal(_all.Length, members.Count(member => member.ID != oldId && !member.IsLearner));
        });
    }

    private async Task<long> MoveLeaderAsync()
    {
        ClusterMember target = await _cluster.FollowerAsync(_random);
        ulong term = (await _client.StatusAsync(target)).RaftTerm;
        Task<long> churn = _workload.ChurnAsync(_all);
        await Task.WhenAll(churn, _cluster.LeadAsync(target));
        Assert.True((await _client.StatusAsync(target)).RaftTerm > term, "the term has not changed");
        return await churn;
    }

    private async Task<long> RestartAsync(bool isKilled)
    {
        long oldest = await _workload.ChurnAsync(_all);
        foreach (ServerProcess server in new[] { KeepsStore.Server, Replaceable.Server })
        {
            await (isKilled ? server.KillAsync() : server.TerminateAsync());
            Assert.Equal(isKilled ? KilledExitCode : 0, await server.WaitForExitAsync());
            await server.StartAsync();
        }

        return oldest;
    }

    /// <summary>Runs the workload without a member, which must then get a snapshot with compacted records.</summary>
    private async Task<long> ChurnWithoutAsync(ClusterMember absent, Func<Task> bringBack)
    {
        ClusterMember[] others = Array.FindAll(_all, member => member != absent);
        long oldest = await _workload.ChurnAsync(others);
        ulong compactedAt = await AgreeAsync(others);
        await bringBack();
        await Deadline.UntilAsync(
            () => Task.FromResult(LastSnapshot().Match(absent.Server.LogSinceStart) is { Success: true } match
                && ulong.Parse(match.Groups[1].Value) >= compactedAt),
            ProcessCluster.Limit,
            $"{absent} to install a snapshot from index {compactedAt} on");

        // The store is new and has seen no compaction, so whatever it does not use has come with the snapshot.
        await AgreeAsync(_all);
        long compactedBytes = (await _client.StatusAsync(absent)).DbSize - Expected.BytesInUse;
        Assert.True(compactedBytes >= CompactedBytesMin, $"the snapshot had {compactedBytes} compacted bytes");
        CompactedBytesReceived.Add(compactedBytes);
        return oldest;
    }

    /// <summary>Waits until the members are at one index with the predicted size, and compares their hashes.</summary>
    /// <returns>That index.</returns>
    private async Task<ulong> AgreeAsync(ClusterMember[] members)
    {
        long bytes = Expected.BytesInUse;
        StatusResponse[] statuses = [];
        await Deadline.UntilAsync(
            async () => (statuses = await Task.WhenAll(members.Select(_client.StatusAsync))).All(status =>
                status.RaftAppliedIndex == statuses[0].RaftAppliedIndex && status.Header.Revision == Expected.Revision
                && status.DbSizeInUse == bytes && status.Errors.Count == 0),
            ProcessCluster.Limit,
            () => $"{bytes} bytes in use at revision {Expected.Revision}: " + string.Join("; ", members.Zip(
                statuses, static (member, status) => $"{member} has {status.DbSizeInUse} at revision "
                    + $"{status.Header.Revision}, index {status.RaftAppliedIndex}, errors {status.Errors}")));
        HashKVResponse[] hashes = await Task.WhenAll(members.Select(
            member => _client.CallAsync<HashKVResponse>(member, "Maintenance/HashKV", new HashKVRequest())));
        Assert.Single(hashes.Select(static hash => (hash.Hash, hash.CompactRevision)).Distinct());
        return statuses[0].RaftAppliedIndex;
    }

    /// <summary>Waits until the database is at most 1.75 times its size in use, as the manual promises.</summary>
    private async Task<StatusResponse> CollectedAsync(ClusterMember member)
    {
        var status = new StatusResponse();
        await Deadline.UntilAsync(
            async () => (status = await _client.StatusAsync(member)).DbSize - status.DbSizeInUse
                <= Math.Max(UncollectedBytesMax, status.DbSizeInUse * 3 / 4),
            ProcessCluster.Limit,
            () => $"{member} to reclaim space: it uses {status.DbSizeInUse} of {status.DbSize} bytes");
        return status;
    }
}
