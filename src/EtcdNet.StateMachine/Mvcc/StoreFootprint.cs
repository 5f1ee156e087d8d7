namespace EtcdNet.StateMachine.Mvcc;

/// <summary>The counts that determine how much memory a store needs.</summary>
/// <param name="Keys">Keys in the index, including deleted keys that have not been compacted.</param>
/// <param name="LiveKeys">Keys that exist at the current revision.</param>
/// <param name="KeyBytes">The total length of the keys in the index.</param>
/// <param name="Revisions">Puts and deletions that have not been compacted.</param>
/// <param name="Leases">Granted leases.</param>
/// <param name="LeasedKeys">Keys that are attached to a lease.</param>
public readonly record struct StoreFootprint(
    long Keys, long LiveKeys, long KeyBytes, long Revisions, long Leases, long LeasedKeys);
