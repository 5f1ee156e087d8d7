using System.Threading.Channels;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.History;

/// <summary>
/// The history that a running member belongs to. It exchanges cards with the peers until the member is admitted and
/// the history has an ID, and after that only with peers that are not connected. Thread-safe.
/// </summary>
public sealed class MemberHistory
{
    private const int ConcurrentHistoriesMax = 64;

    // A peer sends its card whenever it starts or changes, so polling matters mainly for legacy peers.
    private static readonly TimeSpan s_pauseWhileWaiting = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_beginning = TimeSpan.FromMinutes(1);

    private readonly StateMachine.StateMachine _machine;
    private readonly ulong _committedAtStart;
    private readonly HistoryAgreement _agreement;
    private readonly HistoryReporter _reporter;
    private readonly TimeProvider _time;
    private readonly TaskCompletionSource _admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _current = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // An asynchronous lock for the agreement, which may wait for the disk. It holds an item while it is taken.
    private readonly Channel<bool> _turn = Channel.CreateBounded<bool>(1);
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(1);
    private readonly Dictionary<ulong, long> _lastRequests = [];
    private Func<bool>? _isVoterWithLeader;
    private volatile bool _isRunning;
    private bool _hasStartingPeer;
    private long? _createdAt;
    private volatile int _conflicts;

    private MemberHistory(
        HistoryAgreement agreement, StateMachine.StateMachine machine, ulong committedAtStart, TimeProvider time,
        ILogger log)
    {
        (_agreement, _machine, _committedAtStart, _time) = (agreement, machine, committedAtStart, time);
        _reporter = new HistoryReporter(time, log);
        if (agreement.Record.IsAdmitted)
            _admitted.SetResult();
        if (agreement.Record.HistoryId != 0)
            _reporter.ReportIdentity(agreement.Record);
    }

    /// <summary>The identity of the history.</summary>
    public HistoryIdentity Identity => _agreement.Record is var record
        ? new(record.HistoryId, record.IsInherited) { BeganEmptyAt = record.BeganEmptyAt }
        : default;

    /// <inheritdoc cref="HistoryAgreement.Record"/>
    public HistoryRecord Record => _agreement.Record;

    /// <inheritdoc cref="HistoryAgreement.IsStored"/>
    public bool IsStored => _agreement.IsStored;

    /// <summary>Whether the member has caught up with its cluster since it was opened.</summary>
    public bool IsCurrent => _current.Task.IsCompleted;

    /// <summary>Completes when <see cref="IsCurrent"/> becomes true.</summary>
    public Task Current => _current.Task;

    /// <summary>Completes when the member may take part in Raft.</summary>
    public Task Admitted => _admitted.Task;

    /// <summary>The number of peers with which the member must not replicate.</summary>
    public int Conflicts => Math.Max(_conflicts, JoinConflicts);

    /// <summary>The number of such peers that automatic joining has found. They need not be members.</summary>
    public int JoinConflicts { get; set; }

    /// <summary>Whether this new member knows of data that it does not have, and so must not serve its own.</summary>
    public bool LacksKnownData =>
        _agreement.Record is { IsAdmitted: false } record && (_conflicts > 0 || record.PeersWithData.Count > 0);

    /// <summary>Whether this process created the record within the last minute, by the monotonic clock.</summary>
    public bool HasJustBegun => _createdAt is { } then && _time.GetElapsedTime(then) < s_beginning;

    /// <summary>Called when <see cref="HistoryRecord.IsWiped"/> is about to be set.</summary>
    internal Action? Wiped { get; set; }

    // The member list shows who has started only once the log is applied.
    private bool IsReady => _isRunning && _machine.AppliedIndex >= _committedAtStart;

    /// <summary>Loads or creates the record of a recovered member.</summary>
    /// <param name="file">The member's history file; null on a simulated disk.</param>
    /// <param name="self">The member's IDs.</param>
    /// <param name="entries">The recovered log.</param>
    /// <param name="machine">The recovered state.</param>
    /// <param name="isForced">Whether the member starts with <c>--force-new-cluster</c>.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    internal static MemberHistory Open(
        HistoryFile? file, WalMetadata self, RaftEntryLog entries, StateMachine.StateMachine machine, bool isForced,
        TimeProvider time, ILogger log)
    {
        HardState state = entries.InitialState().HardState;
        HistoryRecord? stored = file?.Read(self);
        HistoryRecord record = HistoryRecords.AtStart(
            stored, self, state.Term, entries.LastIndex, () => HistoryRecords.OriginOf(machine), HistoryRecords.NewId);
        // A member that joins has an empty log, and learns the time from the history that it enters.
        if (!ReferenceEquals(record, stored) && state.Term <= HistoryRecords.BootstrapTerm && entries.LastIndex > 0
            && machine.Store.CurrentRevision <= 1)
        {
            EmptyBeginning.At(WallClock.Now(time)).WriteTo(record);
            record.MayBeWiped = record.IsAdmitted && !isForced;
        }
        var agreement = new HistoryAgreement(
            record, ReferenceEquals(record, stored), next => file?.TryWrite(next) ?? true, HistoryRecords.NewId);
        agreement.Flush();
        return new MemberHistory(agreement, machine, state.Commit, time, log)
        {
            _createdAt = ReferenceEquals(record, stored) ? null : time.GetTimestamp(),
        };
    }

    /// <summary>Describes this member. The member list is incomplete until the log is applied.</summary>
    public HistoryCard OwnCard(IEnumerable<Member> members, bool isVoterWithLeader)
    {
        HistoryCard card = HistoryCards.Of(Record, members, _machine.AppliedIndex);
        card.HasLeader = isVoterWithLeader;
        return card;
    }

    /// <summary>Stores <see cref="HistoryRecord.RivalUrls"/>. Call it before the member starts.</summary>
    public void SetRivals(IEnumerable<string> urls) => _agreement.Change(next =>
    {
        next.RivalUrls.Clear();
        next.RivalUrls.Add(urls);
        return next;
    });

    /// <summary>Begins a new history, because a sole member may be a copy. Call it before the member starts.</summary>
    /// <remarks>It also takes effect on a full disk. Until <see cref="IsStored"/>, each start must repeat it.</remarks>
    public void BeginAnew()
    {
        HistoryRecord next = HistoryRecords.Alone(new(Record.MemberId, Record.ClusterId), HistoryRecords.NewId);
        next.RivalUrls.Add(Record.RivalUrls);
        next.IsWiped = Record.IsWiped;
        EmptyBeginning.Of(Record).WriteTo(next);
        _agreement.Replace(next);
        _reporter.ReportIdentity(Record);
    }

    /// <summary>Adds to <see cref="HistoryRecord.ConcurrentHistories"/>, of which it keeps the latest.</summary>
    public Task AddConcurrentAsync(ulong history, CancellationToken cancellation) => InTurnAsync(
        () =>
        {
            if (!_isRunning || Record.ConcurrentHistories.Contains(history))
                return false;
            _agreement.Change(next =>
            {
                if (next.ConcurrentHistories.Count >= ConcurrentHistoriesMax)
                    next.ConcurrentHistories.RemoveAt(0);
                next.ConcurrentHistories.Add(history);
                return next;
            });
            return true;
        },
        cancellation);

    /// <summary>Takes the member out of service, also on a full disk, and stores that.</summary>
    public Task MarkWipedAsync() => InTurnAsync(
        () =>
        {
            if (!_isRunning || Record.IsWiped)
                return false;
            Wiped?.Invoke();
            HistoryRecord next = Record.Clone();
            (next.IsWiped, next.Sequence) = (true, next.Sequence + 1);
            _agreement.Replace(next);
            Advance();
            return true;
        },
        CancellationToken.None);

    /// <inheritdoc cref="HistoryConflicts.MayReplicate"/>
    public bool MayReplicate(ulong? peer) => HistoryConflicts.MayReplicate(_agreement.Record, peer);

    /// <summary>Returns whether this member's state may replace the damaged store of a peer.</summary>
    /// <param name="peer">The peer's member ID.</param>
    /// <param name="history">The peer's history ID. If it has none, it must have run in this member's history.</param>
    public bool MayRepair(ulong peer, ulong history) => _agreement.Record is { IsAdmitted: true } record
        && (history == record.HistoryId || _machine.Members.Find(peer) is { ClientUrls.Count: > 0 });

    /// <summary>Handles a peer's card and returns this member's, or null if this member is not ready.</summary>
    public Task<HistoryCard?> AnswerAsync(HistoryCard card, CancellationToken cancellation) => InTurnAsync(
        () =>
        {
            ulong peer = card.Record.MemberId;
            if (_machine.Members.Find(peer) is not null)
                _lastRequests[peer] = _time.GetTimestamp();
            return Receive(peer, card);
        },
        cancellation);

    /// <summary>Reports that the member has caught up with its cluster.</summary>
    internal void MarkCurrent()
    {
        _current.TrySetResult();
        Wake();
    }

    /// <summary>Exchanges cards until cancelled. Nothing is written after it has returned.</summary>
    internal async Task RunAsync(
        IHistoryChannel channel, bool needsAllMembers, Func<bool> isVoterWithLeader, CancellationToken cancellation)
    {
        _isVoterWithLeader = isVoterWithLeader;
        _agreement.NeedsAllMembers = needsAllMembers;
        var exchanges = new Dictionary<ulong, Task>();
        _isRunning = true;
        try
        {
            for (TimeSpan pause = TimeSpan.FromMilliseconds(2); !IsReady; pause = Min(2 * pause, s_pauseWhileWaiting))
                await Task.Delay(pause, _time, cancellation).ConfigureAwait(false);
            while (true)
            {
                foreach ((ulong peer, Task done) in exchanges.Where(static entry => entry.Value.IsCompleted).ToArray())
                {
                    exchanges.Remove(peer);
                    await done.ConfigureAwait(false);
                }
                foreach (ulong peer in await InTurnAsync(() => Plan(channel), cancellation).ConfigureAwait(false))
                {
                    if (!exchanges.ContainsKey(peer))
                        exchanges[peer] = ExchangeAsync(channel, peer, cancellation);
                }
                await PauseAsync(cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            await InTurnAsync(() => _isRunning = false, CancellationToken.None).ConfigureAwait(false);
        }
    }

    private static TimeSpan Min(TimeSpan first, TimeSpan second) => first < second ? first : second;

    /// <summary>Returns the peers to exchange cards with.</summary>
    private ulong[] Plan(IHistoryChannel channel)
    {
        Advance();
        HistoryRecord record = _agreement.Record;
        if (!_agreement.MaySendRecord)
            return [];
        if (!record.IsAdmitted)
        {
            foreach (ListedMember member in _agreement.ListedByPeers)
                channel.Introduce(member.Id, member.PeerUrls);
        }
        return [.. channel.Peers.Where(peer => record.HistoryId == 0 || _agreement.IsInConflict(peer)
            || (_machine.Members.Find(peer) is not null && !channel.IsConnected(peer)))];
    }

    private async Task ExchangeAsync(IHistoryChannel channel, ulong peer, CancellationToken cancellation)
    {
        try
        {
            HistoryCard own;
            HistoryCard? card;
            do
            {
                own = OwnCard();
                card = await channel.ExchangeAsync(peer, own, cancellation).ConfigureAwait(false);
                await InTurnAsync(() => Receive(peer, card), cancellation).ConfigureAwait(false);
            }
            while (card is not null && !ReferenceEquals(own.Record, _agreement.Record));
        }
        catch (Exception error) when (error is PeerNotReadyException || cancellation.IsCancellationRequested)
        {
            // The next round asks again, unless the member is stopping.
            _hasStartingPeer = true;
        }
    }

    private HistoryCard OwnCard() => OwnCard(_machine.Members.Members, _isVoterWithLeader!());

    private HistoryCard? Receive(ulong peer, HistoryCard? card)
    {
        if (!IsReady)
            return null;
        // A peer that this member cannot dial is not absent while its own requests arrive.
        if (card is not null || !_lastRequests.TryGetValue(peer, out long last)
            || _time.GetElapsedTime(last) > 2 * s_pause)
            _agreement.Receive(peer, card, OwnCard());
        Advance();
        return _agreement.MaySendRecord ? OwnCard() : null;
    }

    private void Advance()
    {
        HistoryRecord before = _agreement.Record;
        if (Interlocked.Exchange(ref _hasStartingPeer, false))
            _agreement.NoteStartingPeer();
        _agreement.Advance(_machine.Members.Members, _machine.Members.Removed, IsCurrent, _time.GetElapsedTime(0));
        HistoryRecord record = _agreement.Record;
        _conflicts = _agreement.Conflicts.Count();
        _reporter.Report(_agreement);
        if (ReferenceEquals(before, record))
            return;
        if (!before.IsAdmitted && _agreement.WasAdmittedUnconfirmed)
            _reporter.ReportUnconfirmed();
        if (record.HistoryId != before.HistoryId)
            _reporter.ReportIdentity(record);
        if (record.IsAdmitted)
            _admitted.TrySetResult();
        Wake();
    }

    private void Wake() => _wake.Writer.TryWrite(true);

    private async Task PauseAsync(CancellationToken cancellation)
    {
        bool isWaiting = _agreement.Record is { IsAdmitted: false } or { Pledge: not null };
        using var timer = new CancellationTokenSource(isWaiting ? s_pauseWhileWaiting : s_pause, _time);
        using CancellationTokenRegistration wake = timer.Token.Register(Wake);
        await _wake.Reader.ReadAsync(cancellation).ConfigureAwait(false);
    }

    private async Task<T> InTurnAsync<T>(Func<T> work, CancellationToken cancellation)
    {
        await _turn.Writer.WriteAsync(true, cancellation).ConfigureAwait(false);
        try
        {
            return work();
        }
        finally
        {
            _turn.Reader.TryRead(out _);
        }
    }
}
