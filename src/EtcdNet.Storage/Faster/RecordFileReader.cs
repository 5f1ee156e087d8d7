using EtcdNet.Memory;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads records that are no longer in FASTER's memory, and verifies each record's checksum. Reading through FASTER
/// would load and checksum entire sectors. Not thread-safe.
/// </summary>
internal sealed class RecordFileReader(StoreDevice device, ReadSink sink)
{
    private readonly ReadAhead _ahead = new(device.ReadAt);

    // The end of the last record that was verified. Only such an address is known to be a record boundary: any other
    // could lie inside a value, whose bytes a client can make look like a record.
    private long _following;

    /// <summary>
    /// Passes a record to the sink if it is buffered directly after the previous one. A scan in revision order then
    /// needs no index lookups, each of which misses the CPU cache.
    /// </summary>
    /// <param name="key">The requested key.</param>
    /// <param name="begin">The store's begin address.</param>
    /// <returns>False if the caller must locate the record through the index.</returns>
    internal bool TryReadFollowing(in RevisionKey key, long begin)
    {
        ReadOnlySpan<byte> bytes = _ahead.Peek(_following);
        if (_following < begin || !RawRecords.TryReadHeader(bytes, out RevisionKey found, out int length)
            || !found.Is(key) || RawRecords.HeaderBytes + length > bytes.Length
            || !Give(key, _following, bytes.Slice(RawRecords.HeaderBytes, length)))
            return false;
        _ahead.AdvanceTo(_following);
        return true;
    }

    /// <summary>
    /// Passes a record to the sink, unless it has a different key with the same hash. Corruption is reported through
    /// <see cref="StoreDevice.TakeReadFailure"/>.
    /// </summary>
    /// <param name="key">The requested key.</param>
    /// <param name="place">The location that the index has for the key's hash.</param>
    /// <param name="finalUntil">The address below which the files no longer change.</param>
    internal void Read(in RevisionKey key, RecordPlace place, long finalUntil)
    {
        StoreCorruptedException? failure = null;
        // The first attempt may see stale buffered data or a transient read error.
        for (int attempt = 0; attempt < 2; attempt++)
        {
            try
            {
                if (IsIntact(key, place, _ahead.Read(place, finalUntil)))
                    return;
            }
            catch (StoreCorruptedException error)
            {
                failure = error;
            }
            sink.Found = false;
            _ahead.Forget();
        }
        StoreDevice.NoteReadFailure(failure ?? device.Damaged(place.Address, StoreDevice.NotWhatWasWritten));
    }

    private bool IsIntact(in RevisionKey key, RecordPlace place, ReadOnlySpan<byte> bytes)
    {
        if (!RawRecords.TryReadHeader(bytes, out RevisionKey found, out int length))
            return false;
        if (!found.Is(key))
            return found.Hash == key.Hash;
        if (RawRecords.HeaderBytes + length <= bytes.Length)
            return Give(key, place.Address, bytes.Slice(RawRecords.HeaderBytes, length));
        byte[] large = BoundedArrayPool.Instance.Rent(length);
        try
        {
            int read = device.ReadAt(place.Address + RawRecords.HeaderBytes, large.AsSpan(0, length));
            return Give(key, place.Address, large.AsSpan(0, read));
        }
        finally
        {
            BoundedArrayPool.Instance.Return(large);
        }
    }

    private bool Give(in RevisionKey key, long address, ReadOnlySpan<byte> stored)
    {
        sink.Take(key, stored);
        if (sink.IsValid)
            _following = address + RecordSize.OfPart(stored.Length - RecordCodec.HeaderBytes);
        return sink.IsValid;
    }
}
