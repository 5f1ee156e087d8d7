using EtcdNet.Core.History;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>
/// Mirrors the peer transport and <c>MemberHistory</c>. A member knows only the peers in its list and those that have
/// contacted it. A stream outlives a change in DNS, so an old process stays connected.
/// </summary>
internal sealed class Links(RaftMember self, Process process)
{
    private static readonly HistoryCard s_notReady = new();

    private readonly Network _network = process.Cluster.Network;
    private readonly Dictionary<ulong, string> _remotes = [];
    private readonly Dictionary<ulong, (RaftMember Peer, int Until)> _streams = [];
    private readonly Dictionary<ulong, int> _lastRequests = [];
    private readonly HashSet<ulong> _exchanges = [];

    // A closed connection is noticed at once, and a silent one after the read timeout.
    private readonly int _streamTimeout = process.Cluster.Pick(400, 5000);

    /// <summary>Whether a peer has responded that this member was removed.</summary>
    public bool WasRejected { get; private set; }

    private int Now => process.Cluster.Clock.Now;

    private HistoryRecord Record => self.Agreement.Record;

    public bool IsConnected(ulong peer) => StreamTo(peer) is not null;

    public bool IsReplica(Member member) => StreamTo(member.Id) is { Process.Pod.IsReplica: true };

    /// <summary>Returns the applied index of a connected member that responds at its URL.</summary>
    public ulong? AppliedBy(Member member) =>
        StreamTo(member.Id) is { } peer && Reaches(peer) && Resolve(member.Id) == peer ? peer.Applied : null;

    public void Dial()
    {
        foreach (Member member in self.Data.Members)
        {
            if (member.Id == self.Id || (StreamTo(member.Id) ?? Resolve(member.Id)) is not { } peer || !Reaches(peer)
                || !peer.Links.Accepts(self, member.Id) || peer.Data.Find(self.Id) is null)
                continue;
            _streams[peer.Id] = (peer, Now + _streamTimeout);
            peer.Links._streams[self.Id] = (self, Now + _streamTimeout);
        }
    }

    public void Send(Message message)
    {
        if (!self.IsRunning || (StreamTo(message.To) ?? Resolve(message.To)) is not { } peer)
            return;
        _network.Send(process, peer.Process, () =>
        {
            if (peer.Links.Accepts(self, message.To))
                peer.Step(message);
        });
    }

    public void ExchangeCards()
    {
        self.AdvanceAgreement();
        foreach (ListedMember member in Record.IsAdmitted ? [] : self.Agreement.ListedByPeers)
            _remotes.TryAdd(member.Id, member.PeerUrls[0]);
        foreach (ulong peer in self.Data.Members.Select(static one => one.Id).Union(_remotes.Keys))
        {
            bool isDue = self.HistoryId == 0 || self.Agreement.IsInConflict(peer)
                || (self.Data.Find(peer) is not null && !IsConnected(peer));
            if (isDue && peer != self.Id && UrlOf(peer) is { } url && _exchanges.Add(peer))
                Clock.Detach(ExchangeAsync(peer, url));
        }
    }

    private RaftMember? StreamTo(ulong peer) =>
        _streams.TryGetValue(peer, out var stream) && stream.Until > Now ? stream.Peer : null;

    private string? UrlOf(ulong peer) =>
        self.Data.Removed.Contains(peer) ? null : self.Data.Find(peer)?.PeerUrls[0] ?? _remotes.GetValueOrDefault(peer);

    private RaftMember? Resolve(ulong peer) => UrlOf(peer) is { } url ? _network.Resolve(process, url)?.Member : null;

    private bool Reaches(RaftMember peer) =>
        _network.Connects(process, peer.Process) && _network.Connects(peer.Process, process);

    private bool Accepts(RaftMember sender, ulong to)
    {
        if (!self.IsRunning || sender.Links.Record.ClusterId != Record.ClusterId || RejectsAsRemoved(sender)
            || (self.HistoryId != 0 && sender.HistoryId != self.HistoryId))
            return false;
        _remotes.TryAdd(sender.Id, sender.Process.Pod.Url);
        return self.IsReady && to == self.Id && HistoryConflicts.MayReplicate(Record, sender.HistoryId);
    }

    private bool RejectsAsRemoved(RaftMember sender)
    {
        bool isRemoved = self.Data.Removed.Contains(sender.Id);
        sender.Links.WasRejected |= isRemoved;
        return isRemoved;
    }

    private async Task ExchangeAsync(ulong peer, string url)
    {
        while (true)
        {
            HistoryCard own = self.Card;
            HistoryCard? card = await _network.CallAsync(
                process, url, server => Task.FromResult(server.Member?.Links.Respond(self, peer, own)));
            if (!self.IsRunning || ReferenceEquals(card, s_notReady))
                break;
            if (card is not null || !_lastRequests.TryGetValue(peer, out int last) || Now - last > 4000)
                self.Receive(peer, card);
            if (card is null || ReferenceEquals(own.Record, Record))
                break;
        }
        _exchanges.Remove(peer);
    }

    private HistoryCard? Respond(RaftMember sender, ulong to, HistoryCard card)
    {
        if (card.Record.ClusterId != Record.ClusterId)
            return HistoryCards.FromMemberList(Record.ClusterId, to, self.Data.Members);
        if (RejectsAsRemoved(sender) || to != self.Id)
            return null;
        _remotes.TryAdd(sender.Id, sender.Process.Pod.Url);
        if (self.Data.Find(sender.Id) is not null)
            _lastRequests[sender.Id] = Now;
        if (!self.IsReady)
            return s_notReady;
        self.Receive(sender.Id, card);
        return self.Card;
    }
}
