using EtcdNet.Core.History;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Simulation.Tests.CarelessOperator;

/// <summary>One run of a member of the careless operator's cluster.</summary>
internal sealed class Machine : Replica
{
    private const ulong ClusterId = 7;

    private readonly World _world;
    private readonly HashSet<ulong> _startedIn = [];
    private int _ticks;

    public Machine(World world, ulong id, Volume volume)
        : base(new WalMetadata(id, ClusterId), volume, world.Random, world.Snapshots)
    {
        _world = world;
        Agreement.Flush();
        Work();
    }

    // Time passes quickly, so that the wait for silent members often ends between two mistakes.
    protected override TimeSpan Now => TimeSpan.FromSeconds(_ticks);

    public bool Accepts(ulong history) =>
        !_world.UsesHistories || HistoryConflicts.MayReplicate(Agreement.Record, history);

    public override void Receive(ulong peer, HistoryCard? card)
    {
        if (!Agreement.Record.IsAdmitted && card?.ListsAsStarted(Id) == true)
            _startedIn.Add(card.Record.HistoryId);
        base.Receive(peer, card);
        Check(
            !Agreement.WasAdmittedUnconfirmed || !_startedIn.Contains(HistoryId),
            "it was admitted although a peer knew that it had run");
    }

    public void Tick()
    {
        _ticks++;
        if (_world.UsesHistories)
            AdvanceAgreement();
        if (!Accepts(HistoryId))
            return;
        Node.Tick();
        if (!Data.HasStarted(Id))
            Publish();
        Work();
    }

    protected override void Send(Message message) => _world.Send(this, message);

    protected override void Check(bool holds, string violation) => _world.Check(holds, this, violation);

    protected override bool Store(HistoryRecord record) =>
        !(_world.IsRough && _world.Random.Next(20) == 0) && base.Store(record);
}
