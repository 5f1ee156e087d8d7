using EtcdNet.Testing.Simulated;

namespace EtcdNet.Testing.Histories;

/// <summary>A client operation on one key, with its result.</summary>
/// <param name="Key">The key.</param>
/// <param name="Register">
/// The equivalent register operation. A missing key is 0, so a delete writes 0. A delete of a missing key and a failed
/// swap are reads.
/// </param>
/// <param name="Revision">The revision in the response header, or 0 if there was no response.</param>
/// <param name="IsSerializable">Whether this is a serializable read, which may be stale.</param>
public sealed record ClientOperation(string Key, RegisterOperation Register, long Revision, bool IsSerializable = false)
{
    /// <summary>Whether the operation may have changed the key.</summary>
    public bool IsWrite => Register.Action != RegisterAction.Read;

    /// <inheritdoc/>
    public override string ToString() => $"{Key}: {Register}{(Revision > 0 ? $" at revision {Revision}" : "")}{(IsSerializable ? " serializable" : "")}";
}

/// <summary>One change of the store, as a watcher sees it. The value 0 is a deletion.</summary>
public readonly record struct StoreEvent(long Revision, string Key, long Value);

/// <summary>Thrown when a client history is inconsistent or a write was lost.</summary>
public sealed class HistoryException(string message) : Exception(message);
