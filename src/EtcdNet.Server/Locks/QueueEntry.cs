using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Server.Locks;

/// <summary>An entry in a lock or election queue.</summary>
/// <param name="Key">The queue name, a slash, and the lease ID in hexadecimal.</param>
/// <param name="Lease">The lease that the key is attached to.</param>
/// <param name="Revision">The key's create revision. The entry with the lowest one is first.</param>
/// <param name="ReadRevision">The store revision at which the entry was created or read.</param>
/// <param name="Existing">The key-value pair if it already existed; null if this call created it.</param>
/// <param name="Owner">The first key in the queue, which may be this entry's.</param>
internal sealed record QueueEntry(ByteString Key, long Lease, long Revision, long ReadRevision, KeyValue? Existing, KeyValue? Owner)
{
    /// <summary>
    /// Whether the entry was already first before this call, so that its session may have acquired it through any
    /// member.
    /// </summary>
    public bool MayBeHeld => Existing is not null && Owner?.CreateRevision == Revision;
}
