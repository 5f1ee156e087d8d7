using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Corruption;
using EtcdNet.Core.Tests.Membership;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Records;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Corruption;

/// <summary>Holds a state machine for each of the members 1 to n. Member 1 runs the corruption check.</summary>
internal sealed class CorruptionWorld : StubProposer
{
    private readonly FakeConnections _connections = new();
    private readonly Dictionary<ulong, StateMachine.StateMachine> _machines = [];
    private readonly Dictionary<ulong, MemoryBackend> _backends = [];
    private readonly Dictionary<ulong, ulong> _indices = [];

    public CorruptionWorld(int members)
    {
        for (ulong id = 1; id <= (ulong)members; id++)
        {
            _backends[id] = new MemoryBackend();
            _machines[id] = new StateMachine.StateMachine(_backends[id], minLeaseTtl: 2);
            _machines[id].Members.Restore(Enumerable.Range(1, members).Select(static number => new StateMachine.Cluster.Member { Id = (ulong)number }), []);
        }

        Reads.Current = Reads.Current with { CommitIndex = 0 };
        _connections.Hashes = AnswerAsync;
        Check = new CorruptionCheck(
            _machines[1], new LocalKvHasher(_machines[1], new(), Logger.None), 1, Reads, Reads, this,
            () => _connections, TimeProvider.System, Logger.None);
    }

    public CorruptionCheck Check { get; }

    public FakeConsensus Reads { get; } = new();

    /// <summary>The members for which a CORRUPT alarm was raised.</summary>
    public List<ulong> Alarms { get; } = [];

    /// <summary>The members that do not respond.</summary>
    public HashSet<ulong> Silent { get; } = [];

    /// <summary>The number of hash requests sent to peers.</summary>
    public int Asked { get; private set; }

    public IEnumerable<ulong> All => _machines.Keys;

    public void Put(string key, string value, params IEnumerable<ulong> members) =>
        Apply(new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) } }, members);

    /// <summary>Removes a record from a member's backend.</summary>
    public void Damage(ulong member, long revision) =>
        _backends[member].Release(new StateMachine.RecordLocation(new Revision(revision, 0), Address: 0, Size: 0));

    /// <summary>Compacts and stores the compaction hash, as a running member does.</summary>
    public void Compact(long revision, params IEnumerable<ulong> members)
    {
        Apply(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } }, members);
        foreach (ulong member in members)
        {
            using (ScheduledCompaction? scheduled = _machines[member].Store.TakeScheduled())
                scheduled!.Hash(CancellationToken.None);
            while (_machines[member].Compactor.Step(100))
            {
            }
        }
    }

    public override ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation)
    {
        Assert.Equal((AlarmType.Corrupt, AlarmRequest.Types.AlarmAction.Activate), (request.Alarm.Alarm, request.Alarm.Action));
        Alarms.Add(request.Alarm.MemberID);
        Apply(request, All);
        return new(new AlarmResponse());
    }

    private void Apply(InternalRaftRequest request, IEnumerable<ulong> members)
    {
        foreach (ulong member in members)
            Assert.Null(_machines[member].Apply(_indices[member] = _indices.GetValueOrDefault(member) + 1, 1, request).Error);
    }

    private async ValueTask<MemberHash?> AnswerAsync(ulong member, long revision)
    {
        Asked++;
        if (Silent.Contains(member))
            return null;
        try
        {
            var receiver = new PeerReceiver(
                null!, null!, null!, null!, _machines[member],
                new LocalKvHasher(_machines[member], new(), Logger.None),
                static _ => false, static () => null, CancellationToken.None)
            {
                Diverged = default,
                Urgent = static () => CancellationToken.None,
            };
            HashKVResponse hash = await receiver.HashKvAsync(revision, CancellationToken.None);
            return new MemberHash(hash.Hash, hash.CompactRevision, hash.Header.Revision);
        }
        catch (EtcdException)
        {
            return null;
        }
    }
}
