using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using Serilog;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Compares the summaries of this member's state with those of the voters, and takes the member out of service if a
/// majority contradicts it. Unlike <see cref="CorruptionCheck"/>, it reads no records and proposes nothing, and each
/// member takes only itself out of service. See docs/internals/history.md.
/// </summary>
internal sealed class StateCheck(MemberCore core, StateMachine.StateMachine machine, TimeProvider time, ILogger log)
{
    /// <summary>How long a peer that does not respond may delay startup.</summary>
    private static readonly TimeSpan s_startupLimit = TimeSpan.FromSeconds(1);

    private readonly ILogger _log = log.ForContext<StateCheck>();
    private readonly HashSet<ulong> _reported = [];

    /// <summary>The number of times that a summary was compared with another member's.</summary>
    public long Comparisons { get; private set; }

    /// <summary>The number of those comparisons that found a difference.</summary>
    public long Mismatches { get; private set; }

    /// <summary>The members to ask.</summary>
    public IEnumerable<ulong> OtherVoters
    {
        get
        {
            ConfState configuration = core.State.AppliedConfiguration;
            return configuration.Voters.Union(configuration.VotersOutgoing).Where(id => id != core.State.MemberId);
        }
    }

    /// <summary>Compares once, so that a restart does not return a diverged member to service.</summary>
    public async Task BeforeServingAsync(CancellationToken cancellation)
    {
        if (!OtherVoters.Any())
            return;
        using var limit = new CancellationTokenSource(s_startupLimit, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, limit.Token);
        try
        {
            await CompareAsync(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // The periodic comparison waits longer.
        }
    }

    /// <summary>Asks the connected voters for their summaries, and compares them with this member's.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Stopped.</exception>
    public async Task CompareAsync(CancellationToken cancellation)
    {
        if (core.Client is not { } client || core.State.Divergence.IsFound)
            return;
        var responses = await Task.WhenAll(OtherVoters.Where(id => client.ActiveSince(id) is not null).Select(AskAsync))
            .ConfigureAwait(false);
        var others = responses.Where(static one => one.Summaries is not null)
            .ToDictionary(static one => one.Member, static one => one.Summaries!);
        if (others.Count == 0)
            return;
        StateSummary[] own = await StageCall
            .RunAsync(core.Applier.Run, machine.Summarize, null, core.Stopped, cancellation).ConfigureAwait(false);
        Conclude(own, others);

        async Task<(ulong Member, StateSummary[]? Summaries)> AskAsync(ulong member) =>
            (member, await client.AskSummariesAsync(member, cancellation).ConfigureAwait(false));
    }

    /// <summary>Acts on the summaries of one round. They may have been taken at different times.</summary>
    public void Conclude(StateSummary[] own, IReadOnlyDictionary<ulong, StateSummary[]> others)
    {
        var comparison = new SummaryComparison(own, others);
        SummaryPair[]? majority = comparison.FindOpposingMajority(core.State.MemberId, core.State.AppliedConfiguration);
        foreach (SummaryPair pair in comparison.Newest)
        {
            Comparisons++;
            Mismatches += pair.Differs ? 1 : 0;
            if (!pair.Differs)
                _reported.Remove(pair.Member);
            else if (majority is null && _reported.Add(pair.Member))
                ReportMismatch(pair);
        }
        if (majority is not null)
            Diverge(majority);
    }

    private void ReportMismatch(SummaryPair pair) => _log.Warning(
        "the data of this member differs from that of member {RemotePeerId:x} after entry {Index}: {Difference:l}; "
        + "this member keeps serving, because no majority of the voters contradicts it. Run 'etcdnet doctor'",
        pair.Member, pair.Ours.Index, pair.Describe());

    private void Diverge(SummaryPair[] majority)
    {
        SummaryPair shown = majority.MaxBy(static pair => pair.Theirs.Checksum is not null)!;
        _log.Error(
            "this member has diverged and stops serving clients: after entry {Index}, its data differs from that of "
            + "members {Majority:l}, which are a majority and agree with each other: {Difference:l}. Its data is kept, "
            + "and 'etcdctl snapshot save' can copy it. If the majority has the right data, {Advice:l}. To serve "
            + "this data anyway, restart with --etcdnet-state-check-interval=0",
            shown.Ours.Index, string.Join(", ", majority.Select(static pair => $"{pair.Member:x}")), shown.Describe(),
            "use their endpoints to " + RecoveryHints.ReplaceMember);
        core.State.Divergence.Declare([.. majority.Select(static pair => pair.Member)]);
    }
}
