using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Versioning;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>Connects members in one process through direct calls. Any member can be isolated.</summary>
internal sealed class LocalNetwork
{
    private readonly ConcurrentDictionary<ulong, RunningMember> _members = new();
    private readonly ConcurrentDictionary<ulong, bool> _cut = new();
    private readonly ConcurrentDictionary<ulong, int> _hashesUnderWay = new();
    private Action<byte[]>? _damageOnce;
    private int _snapshots;
    private int _rejectedSnapshots;
    private int _deliveries;

    /// <summary>The number of snapshots delivered.</summary>
    public int Snapshots => Volatile.Read(ref _snapshots);

    /// <summary>The number of snapshots that a receiver rejected.</summary>
    public int RejectedSnapshots => Volatile.Read(ref _rejectedSnapshots);

    /// <summary>Whether a snapshot is arriving. Its receiver may install it before it is counted.</summary>
    public bool IsDeliveringSnapshot => Volatile.Read(ref _deliveries) > 0;

    /// <summary>Requests for hashes arrive only when this task has completed.</summary>
    public Task HashRequests { get; set; } = Task.CompletedTask;

    /// <summary>The ID of a member that reports a wrong hash, as if its data differed.</summary>
    public ulong Liar { get; set; }

    /// <summary>Whether snapshots are sent in the format of an etcd leader.</summary>
    public bool SendsAsEtcd { get; set; }

    /// <summary>Returns what a member reports about the v2 API.</summary>
    public Func<RunningMember, V2Support> V2SupportOf { get; set; } = static member => member.V2.Support;

    /// <summary>Snapshots arrive only when this task has completed.</summary>
    public Task SnapshotTransfer { get; set; } = Task.CompletedTask;

    /// <summary>Called for each message except snapshots. Returns true to drop the message silently.</summary>
    public Func<Message, bool>? Drops { get; set; }

    /// <summary>The etcd version that the members report to each other.</summary>
    public string ServerVersion { get; set; } = EtcdVersion.Server;

    /// <summary>Modifies the bytes of the next snapshot in transit.</summary>
    public void DamageNext(Action<byte[]> damage) => _damageOnce = damage;

    public void Join(RunningMember member)
    {
        _members[member.Peers.MemberId] = member;
        member.Connect(new Transport(this, member.Peers), new Client(this, member.Peers.MemberId));
    }

    /// <summary>
    /// Disconnects a member, like closing its listener. Completes when its hash requests in flight have finished.
    /// </summary>
    public Task LeaveAsync(ulong id)
    {
        _members.TryRemove(id, out _);
        return Deadline.UntilAsync(() => _hashesUnderWay.GetValueOrDefault(id) == 0, "the hashes that were asked for");
    }

    public void Cut(ulong id) => _cut[id] = true;

    public void Heal() => _cut.Clear();

    /// <summary>Returns a snapshot as it is sent.</summary>
    public (Message Message, byte[] State) Form(Message message, IOutgoingSnapshot state)
    {
        using var stream = new MemoryStream();
        if (!SendsAsEtcd)
        {
            state.WriteTo(stream);
            return (message, stream.ToArray());
        }

        using EtcdSnapshot etcd = state.ToEtcd(CancellationToken.None);
        etcd.WriteTo(stream);
        Snapshot snapshot = message.Snapshot! with { Data = etcd.V2Store };
        var sent = new Message
        {
            Type = message.Type, To = message.To, From = message.From, Term = message.Term, Snapshot = snapshot,
        };
        return (sent, stream.ToArray());
    }

    private RunningMember? FindMember(ulong from, ulong to) =>
        _cut.ContainsKey(from) || _cut.ContainsKey(to) ? null : _members.GetValueOrDefault(to);

    private PeerInbox? Find(ulong from, ulong to) => FindMember(from, to)?.Peers;

    private bool Deliver(ulong from, Message message, byte[] state)
    {
        Interlocked.Increment(ref _deliveries);
        try
        {
            if (Find(from, message.To)?.ReceiveSnapshot(from, message, new MemoryStream(state)) != ReceiveResult.Taken)
                return false;
            Interlocked.Increment(ref _snapshots);
            return true;
        }
        finally
        {
            Interlocked.Decrement(ref _deliveries);
        }
    }

    private sealed class Transport(LocalNetwork network, PeerInbox self) : IPeerTransport
    {
        public void Send(Message message)
        {
            if (network.Drops?.Invoke(message) == true)
                return;
            if (network.Find(self.MemberId, message.To)?.Receive(self.MemberId, message) is null)
                self.ReportUnreachable(message.To);
        }

        public void SendSnapshot(Message message, IOutgoingSnapshot state) => Task.Run(async () =>
        {
            bool ok = false;
            using (state)
            {
                (message, byte[] bytes) = network.Form(message, state);
                Interlocked.Exchange(ref network._damageOnce, null)?.Invoke(bytes);
                try
                {
                    await network.SnapshotTransfer.WaitAsync(state.Revoked);
                    ok = network.Deliver(self.MemberId, message, bytes);
                }
                catch (Exception refused) when (refused is InvalidDataException or IOException)
                {
                    // The receiver rejected the snapshot. The leader sends it again.
                    Interlocked.Increment(ref network._rejectedSnapshots);
                }
                catch (OperationCanceledException)
                {
                    // The leader ended the transfer.
                }
            }

            self.ReportSnapshot(message.To, ok);
        });

        public void MembersChanged(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
        {
        }
    }

    private sealed class Client(LocalNetwork network, ulong self) : SilentClient
    {
        public override long? ActiveSince(ulong member) => network.Find(self, member) is null ? null : 0;

        public override ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation) =>
            new(network.Find(self, member) is null ? null : network.ServerVersion);

        public override ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation) =>
            new(network.FindMember(self, member) is { } asked ? network.V2SupportOf(asked) : V2Support.Unreachable);

        public override async ValueTask<StateSummary[]?> AskSummariesAsync(ulong member, CancellationToken cancellation)
        {
            try
            {
                return network.FindMember(self, member) is { } asked
                    ? await asked.Receiver.SummarizeAsync(cancellation)
                    : null;
            }
            catch (EtcdException)
            {
                return null;
            }
        }

        public override async ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation)
        {
            await network.HashRequests.WaitAsync(cancellation);
            network._hashesUnderWay.AddOrUpdate(member, 1, static (_, count) => count + 1);
            try
            {
                if (network.FindMember(self, member) is not { } asked)
                    return null;
                var answer = await asked.Receiver.HashKvAsync(revision, cancellation);
                uint hash = network.Liar == member ? ~answer.Hash : answer.Hash;
                return new MemberHash(hash, answer.CompactRevision, answer.Header.Revision);
            }
            catch (EtcdException)
            {
                return null;
            }
            finally
            {
                network._hashesUnderWay.AddOrUpdate(member, 0, static (_, count) => count - 1);
            }
        }
    }
}
