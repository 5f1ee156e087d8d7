namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>Fetches the state from a peer before this member starts.</summary>
public interface IStateSource
{
    /// <summary>Cancelled when the process is shutting down, which aborts any wait.</summary>
    CancellationToken Stop { get; }

    /// <summary>
    /// Opens the peer port, which peers use to verify this member's requests. Blocks. Call before the first request.
    /// </summary>
    /// <param name="member">This member's ID.</param>
    /// <exception cref="IOException">Another process listens there.</exception>
    void Listen(ulong member);

    /// <summary>
    /// Requests a peer's state in the format of <see cref="IOutgoingSnapshot.WriteTo"/>. The call and the stream both
    /// block.
    /// </summary>
    /// <param name="member">This member's ID.</param>
    /// <param name="cluster">The cluster ID.</param>
    /// <param name="peer">The peer's ID.</param>
    /// <param name="peerUrl">One of the peer's URLs.</param>
    /// <param name="history">This member's history ID, or 0 if it has none.</param>
    /// <exception cref="StateRefusedException">The request failed permanently.</exception>
    /// <exception cref="IOException">The request failed, but may be retried.</exception>
    /// <exception cref="OperationCanceledException"><see cref="Stop"/> was cancelled.</exception>
    Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl, ulong history);
}

/// <summary>
/// Thrown when a peer permanently rejects a request for its state, or sends a state that this version cannot read.
/// </summary>
public sealed class StateRefusedException(string message) : Exception(message);
