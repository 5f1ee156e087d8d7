namespace EtcdNet.StateMachine.Mvcc;

/// <summary>The counts and sizes that determine how much memory a store needs.</summary>
/// <param name="Keys">Keys in the index, including deleted keys that have not been compacted.</param>
/// <param name="LiveKeys">Keys that exist at the current revision.</param>
/// <param name="Revisions">Puts and deletions that have not been compacted.</param>
/// <param name="Leases">Granted leases.</param>
/// <param name="IndexBytes">The pages and long keys that the index and the keys of leases occupy.</param>
/// <param name="TemporaryBytes">
/// The memory for a second index, which a snapshot from the leader needs, or for listing the keys of all leases if that
/// is more. At other times it is room for the pages that readers retain, and for the record list of a backup or hash.
/// </param>
public readonly record struct StoreFootprint(
    long Keys, long LiveKeys, long Revisions, long Leases, long IndexBytes, long TemporaryBytes);
