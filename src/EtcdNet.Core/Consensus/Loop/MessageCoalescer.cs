using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Finds messages that a later message to the same member makes redundant. Raft tolerates message loss, so they can be
/// dropped safely.
/// </summary>
internal static class MessageCoalescer
{
    // How many later messages are searched. A message and the one that makes it redundant are close together.
    private const int DistanceMax = 8;

    /// <summary>Returns whether a later message in the list makes the one at the index redundant.</summary>
    public static bool IsSuperseded(IReadOnlyList<Message> messages, int index)
    {
        Message message = messages[index];
        if (!CanBe(message))
            return false;
        int end = Math.Min(messages.Count, index + 1 + DistanceMax);
        for (int i = index + 1; i < end; i++)
        {
            if (messages[i].Type == message.Type && messages[i].To == message.To && messages[i].Term == message.Term && Supersedes(messages[i], message))
                return true;
        }
        return false;
    }

    private static bool CanBe(Message message) => message.Type switch
    {
        // A heartbeat confirms leadership for reads, and confirming the newest read also confirms all earlier reads.
        MessageType.Heartbeat => true,
        MessageType.App => message.Entries.Count == 0,
        MessageType.AppResp => !message.Reject,
        _ => false,
    };

    private static bool Supersedes(Message later, Message message) => message.Type switch
    {
        MessageType.Heartbeat => later.Commit >= message.Commit && (message.Context.IsEmpty || !later.Context.IsEmpty),
        MessageType.App => later.Index == message.Index && later.LogTerm == message.LogTerm && later.Commit >= message.Commit,
        _ => !later.Reject && later.Index >= message.Index,
    };
}
