namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Receives every change to the size of a key, on the applier thread. It must not block.</summary>
internal interface IKeySizeObserver
{
    /// <summary>Reports a put or a deletion after it was added to the index.</summary>
    /// <param name="key">The key.</param>
    /// <param name="before">The size of the previous record; 0 if the key did not exist.</param>
    /// <param name="size">The size of the new record; 0 for a deletion.</param>
    void OnChanged(ReadOnlySpan<byte> key, int before, int size);

    /// <summary>Reports that a snapshot has replaced all keys.</summary>
    void OnReplaced();
}
