namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Receives the records of a <see cref="PinnedHistory"/> in revision order.</summary>
public interface IHistoryVisitor
{
    /// <summary>
    /// Receives a record whose checksum was verified. The bytes belong to the store and are valid only during the call,
    /// which must not access the store.
    /// </summary>
    void Add(Revision revision, bool isTombstone, ReadOnlySpan<byte> keyValue);
}
