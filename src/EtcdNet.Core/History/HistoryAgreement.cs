using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.History;

/// <summary>
/// A member's side of the agreement on its history. It keeps the latest card of each peer and applies the rules to
/// them. It has no clock or network; <see cref="MemberHistory"/> or a simulator drives it from one thread at a time.
/// </summary>
/// <param name="record">The record at startup.</param>
/// <param name="isStored">Whether that record is already durable.</param>
/// <param name="store">Makes a record durable, and returns false if it cannot.</param>
/// <param name="newId">Returns a random number other than 0.</param>
internal sealed class HistoryAgreement(
    HistoryRecord record, bool isStored, Func<HistoryRecord, bool> store, Func<ulong> newId)
{
    // Requests can name any member ID, so the number of cards needs a limit.
    private const int PeersMax = 64;

    // Two waiting members exchange this many cards in 5 to 10 seconds.
    private const int SuccessorCardsIgnored = 50;

    /// <summary>How long a new member waits for silent voters before it completes a quorum without them.</summary>
    public static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    // The histories in which a peer has known this ID with other data. The objection outlasts that peer's silence.
    private readonly HashSet<ulong> _objections = [];
    private readonly Dictionary<ulong, HistoryCard?> _latest = [];
    private readonly Dictionary<ulong, (HistoryConflict Kind, bool IsConfirmed)> _conflicts = [];
    private volatile HistoryRecord _record = record;
    private int _successorCards;
    private TimeSpan? _neededSince;

    // The record of a member that is older than the file says nothing that its next start could not infer again.
    private bool _needsStoring = !isStored && record is not { IsAdmitted: true, HistoryId: 0 };

    /// <summary>Whether a new history needs all voters as participants, instead of a quorum.</summary>
    public bool NeedsAllMembers { get; set; }

    /// <summary>The current record, which is never modified. Thread-safe.</summary>
    public HistoryRecord Record => _record;

    /// <summary>Whether the record is durable.</summary>
    public bool IsStored => !_needsStoring;

    /// <summary>Whether the record may be sent to peers, who remember the instance of a new member.</summary>
    public bool MaySendRecord => _record.IsAdmitted || !_needsStoring;

    /// <summary>The conflicts that two successive cards have shown. A single card may be out of date.</summary>
    public IEnumerable<(HistoryCard Peer, HistoryConflict Kind)> Conflicts => _conflicts
        .Where(static entry => entry.Value.IsConfirmed).Select(entry => (_latest[entry.Key]!, entry.Value.Kind));

    /// <summary>The members that the peers in this cluster list. They may be newer than this member's list.</summary>
    public IEnumerable<ListedMember> ListedByPeers => _latest.Values.OfType<HistoryCard>()
        .Where(card => card.Record.ClusterId == _record.ClusterId).SelectMany(static card => card.Members);

    /// <summary>The unreachable peer whose proposal this member has pledged to, or null.</summary>
    public ulong? MissingProposer =>
        _record.Pledge is { } pledge && _latest.TryGetValue(pledge.Proposer, out HistoryCard? card) && card is null
            ? pledge.Proposer
            : null;

    /// <summary>Whether the member was admitted in this run because its cluster had no quorum without it.</summary>
    public bool WasAdmittedUnconfirmed { get; private set; }

    /// <summary>Whether a reachable peer is in a history that has begun.</summary>
    public bool SeesHistory => _latest.Values.Any(static card => card?.IsEstablished() == true);

    /// <summary>Records that a peer is about to respond, which restarts <see cref="SilenceMax"/>.</summary>
    public void NoteStartingPeer() => _neededSince = null;

    /// <summary>Replaces the record with what a function makes of a copy, if the disk accepts it.</summary>
    public void Change(Func<HistoryRecord, HistoryRecord> change)
    {
        HistoryRecord next = change(_record.Clone());
        if (!next.Equals(_record))
            Commit(next);
    }

    /// <summary>Replaces the record even if the disk rejects it. <see cref="Flush"/> then stores it later.</summary>
    public void Replace(HistoryRecord next) => (_needsStoring, _record) = (!store(next), next);

    /// <summary>Stores the record if that is still due.</summary>
    public void Flush() => _needsStoring = _needsStoring && !store(_record);

    /// <summary>Whether the last card of a peer showed a conflict.</summary>
    public bool IsInConflict(ulong peer) => _conflicts.ContainsKey(peer);

    /// <summary>Records a peer's card, or null if it is unreachable. Call <see cref="Advance"/> next.</summary>
    public void Receive(ulong peer, HistoryCard? card, HistoryCard own)
    {
        if (!_latest.TryGetValue(peer, out HistoryCard? known) && _latest.Count >= PeersMax)
        {
            foreach (ulong other in _latest.Keys.Where(id => own.Members.All(member => member.Id != id)).ToArray())
                Forget(other);
        }
        // A request and a response can overtake each other.
        if (known?.Record.Instance == card?.Record.Instance && known?.Record.Sequence > card?.Record.Sequence)
            return;
        if (NeedsAllMembers && card is not null && _record is { IsAdmitted: false, Pledge: { } pledge }
            && pledge.Proposer == peer)
        {
            // Giving up on a replaced proposer is final, so wait until its old process has fallen silent.
            _successorCards = pledge.Participants.Names(card.Record) ? 0 : _successorCards + 1;
            if (_successorCards is > 0 and <= SuccessorCardsIgnored)
                return;
        }
        _latest[peer] = card;
        HistoryConflict kind = card is null ? HistoryConflict.None : HistoryConflicts.Between(own, card);
        if (kind == HistoryConflict.OwnDataReplaced && _objections.Count < PeersMax)
            _objections.Add(card!.Record.HistoryId);
        if (kind == HistoryConflict.None)
            _conflicts.Remove(peer);
        else
            _conflicts[peer] = (kind, _conflicts.ContainsKey(peer));
    }

    /// <summary>Applies the rules until they change nothing more or the record cannot be stored.</summary>
    /// <param name="members">This member's member list.</param>
    /// <param name="removed">The IDs of the removed members.</param>
    /// <param name="isCurrent">Whether the member has caught up with its cluster since it started.</param>
    /// <param name="now">The reading of a monotonic clock.</param>
    public void Advance(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed, bool isCurrent, TimeSpan now)
    {
        foreach (ulong gone in removed)
            Forget(gone);
        Flush();
        while (MaySendRecord)
        {
            var peers = new PeerCards(HistoryCards.Of(_record, members, 0), _latest)
            {
                NeedsAllMembers = NeedsAllMembers,
            };
            HistoryRecord next = _record.Clone();
            // A removed proposer can no longer withdraw its proposal.
            if (next.Pledge is { } pledge && removed.Contains(pledge.Proposer) && pledge.Proposer != next.MemberId)
                next.Pledge = null;
            if (next.IsAdmitted)
                HistoryAdmission.Witness(next, peers, removed);
            else
                HistoryAdmission.TryAdmit(next, peers);
            bool isUnconfirmed = !next.IsAdmitted && TryAdmitUnconfirmed(next, peers, now);
            if (next.HistoryId == 0 && next.Equals(_record))
                HistoryProposals.Advance(next, peers, isCurrent, newId);
            if (next.Equals(_record) || !Commit(next))
                return;
            WasAdmittedUnconfirmed |= isUnconfirmed;
        }
    }

    private bool TryAdmitUnconfirmed(HistoryRecord next, PeerCards peers, TimeSpan now)
    {
        HistoryCard[] history = HistoryAdmission.FindMembersInNeed(peers);
        bool isNeeded = history.Length > 0 && !_objections.Contains(0)
            && !history.Any(card => _objections.Contains(card.Record.HistoryId));
        _neededSince = isNeeded ? _neededSince ?? now : null;
        if (_neededSince is not { } since || now - since < SilenceMax)
            return false;
        HistoryAdmission.AdmitUnconfirmed(next, history);
        return true;
    }

    private bool Commit(HistoryRecord next)
    {
        next.Sequence++;
        bool isDurable = store(next);
        // A member that adopts its peers' ID could do so again after a restart. A full disk must not cut it off.
        bool isAdoption = _record is { IsAdmitted: true, HistoryId: 0 } && _latest.Values.Any(
            card => next.HistoryId != 0 && card?.Record.HistoryId == next.HistoryId);
        if (!isDurable && !isAdoption)
            return false;
        (_record, _needsStoring, _successorCards) = (next, !isDurable, 0);
        return true;
    }

    private void Forget(ulong peer)
    {
        _latest.Remove(peer);
        _conflicts.Remove(peer);
    }
}
