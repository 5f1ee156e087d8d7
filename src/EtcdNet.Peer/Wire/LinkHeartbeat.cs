using EtcdNet.Raft;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// The keepalive message of an idle stream. It is a Raft heartbeat with sender and receiver 0, and is never passed to
/// Raft.
/// </summary>
internal static class LinkHeartbeat
{
    public static Message Message { get; } = new() { Type = MessageType.Heartbeat };

    public static bool Is(Message message) => message is { Type: MessageType.Heartbeat, From: 0, To: 0 };
}
