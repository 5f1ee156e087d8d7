namespace EtcdNet.Server.Snapshots;

/// <summary>Asks other members for their state before this one runs.</summary>
public interface IStateSource
{
    /// <summary>Cancelled when this process is to end, whatever it waits for.</summary>
    CancellationToken Stop { get; }

    /// <summary>Opens the peer port, where the others verify requests. Blocks; call it before the first one.</summary>
    /// <param name="member">This member's ID.</param>
    /// <exception cref="IOException">Another process listens there.</exception>
    void Listen(ulong member);

    /// <summary>The state of a member, in the form of <see cref="IOutgoingSnapshot.WriteTo"/>. Blocks, and so does the stream.</summary>
    /// <param name="member">Who asks.</param>
    /// <param name="cluster">Their cluster.</param>
    /// <param name="peer">The ID of the member that is asked.</param>
    /// <param name="peerUrl">One of that member's peer URLs.</param>
    /// <exception cref="StateRefusedException">It will not give it either when it is asked again.</exception>
    /// <exception cref="IOException">It does not give it now.</exception>
    /// <exception cref="OperationCanceledException"><see cref="Stop"/>.</exception>
    Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl);
}

/// <summary>Another member does not give its state, or gives one that cannot be read here.</summary>
/// <param name="message">Why.</param>
public sealed class StateRefusedException(string message) : Exception(message);
