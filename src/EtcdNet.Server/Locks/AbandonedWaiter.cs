using EtcdNet.Server.Calls;

namespace EtcdNet.Server.Locks;

/// <summary>
/// An entry in a lock or election queue whose call was cancelled or failed, so that it may need to be deleted.
/// </summary>
/// <param name="Entry">The entry as that call saw it.</param>
/// <param name="Caller">The identity under which the entry is deleted.</param>
internal sealed record AbandonedWaiter(QueueEntry Entry, CallContext Caller)
{
    /// <summary>
    /// Whether the abandoning call created the entry. An entry that already existed may be in use by other calls,
    /// including calls on other members.
    /// </summary>
    public bool IsByCreator => Entry.Existing is null;
}
