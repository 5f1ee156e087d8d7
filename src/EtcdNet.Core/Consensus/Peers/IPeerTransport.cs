using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.Consensus.Peers;

/// <summary>
/// Sends Raft messages to peers. It never blocks: messages that cannot be sent now are dropped, and Raft retries.
/// Messages may be lost, delayed, reordered or duplicated, but a <see cref="MessageType.Prop"/> must never be
/// duplicated, because it would be applied twice.
/// </summary>
public interface IPeerTransport
{
    /// <summary>
    /// Sends a message other than <see cref="MessageType.Snap"/> to <c>message.To</c>. It is called by whichever thread
    /// is running the Raft loop or the WAL writer. Failures are reported to
    /// <see cref="IPeerReceiver.ReportUnreachable"/>.
    /// </summary>
    void Send(Message message);

    /// <summary>
    /// Sends a <see cref="MessageType.Snap"/> and its state on a dedicated thread. The transport owns and disposes
    /// <paramref name="state"/>. It must report the outcome to <see cref="IPeerReceiver.ReportSnapshot"/> exactly once,
    /// or Raft sends nothing more to that member.
    /// </summary>
    void SendSnapshot(Message message, IOutgoingSnapshot state);

    /// <summary>
    /// Updates the current and the removed members. A peer in neither list is leaving through a joint configuration and
    /// keeps its connection. Called when the transport is set, and on the applier's thread after every change.
    /// </summary>
    void MembersChanged(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed);
}

/// <summary>The transport of a single-member cluster.</summary>
public sealed class NoPeers : IPeerTransport
{
    /// <inheritdoc/>
    public void Send(Message message) =>
        throw new InvalidOperationException(
            $"a single-member cluster has no peer to send {message.Type} to (member {message.To:x})");

    /// <inheritdoc/>
    public void SendSnapshot(Message message, IOutgoingSnapshot state)
    {
        state.Dispose();
        Send(message);
    }

    /// <inheritdoc/>
    public void MembersChanged(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
    }
}
