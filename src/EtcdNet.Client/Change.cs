namespace EtcdNet.Client;

/// <summary>A change of one key. The changes of a transaction have the same revision.</summary>
/// <param name="Kind">Whether the key was put or deleted.</param>
/// <param name="Entry">The new entry. After a deletion, only its key and its modification revision are set.</param>
/// <param name="Revision">The revision of the change.</param>
public sealed record Change(ChangeKind Kind, Entry Entry, long Revision);
