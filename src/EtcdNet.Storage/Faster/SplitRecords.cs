using System.Collections.Concurrent;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The addresses of the parts of records over 1 MiB. The key index has one address per record, but collection moves
/// the parts separately. One thread writes, and any thread reads.
/// </summary>
internal sealed class SplitRecords
{
    private readonly ConcurrentDictionary<RevisionKey, long> _addresses = new();

    /// <summary>Returns the address of a part, or 0.</summary>
    internal long Find(in RevisionKey key) => _addresses.TryGetValue(key, out long address) ? address : 0;

    /// <summary>Records the newest copy of a part, unless its header shows that the record is not split.</summary>
    internal void Add(in RevisionKey key, ReadOnlySpan<byte> header, long address)
    {
        if (RecordCodec.Parts(header) > 1)
            _addresses[key] = address;
    }

    /// <summary>Forgets a part that collection has passed, unless it has a newer copy.</summary>
    internal void Remove(in RevisionKey key, ReadOnlySpan<byte> header, long address)
    {
        if (RecordCodec.Parts(header) > 1 && Find(key) == address)
            _addresses.TryRemove(key, out _);
    }
}
