using Google.Protobuf;

namespace EtcdNet.Core.Locks;

/// <summary>An entry in a lock or election queue, as a call last saw it.</summary>
/// <param name="Key">The queue name, a slash, and the lease ID in hexadecimal.</param>
/// <param name="Lease">The caller's lease.</param>
/// <param name="Revision">The key's create revision. The entry with the lowest one is first.</param>
internal sealed record QueueEntry(ByteString Key, long Lease, long Revision)
{
    /// <summary>Whether this call created the key.</summary>
    public bool IsNew { get; init; }

    /// <summary>The key's mod revision, which identifies the last write.</summary>
    public long ModRevision { get; init; }

    /// <summary>The key's value when the call joined the queue.</summary>
    public ByteString Value { get; init; } = ByteString.Empty;

    /// <summary>Whether no older entry exists. An entry that is first stays first until it is deleted.</summary>
    public bool IsFirst { get; init; }

    /// <summary>The store revision at which the call created or found the entry.</summary>
    public long JoinRevision { get; init; }

    /// <summary>The store revision at which the call last read the entry.</summary>
    public long ReadRevision { get; init; }
}
