using EtcdNet.Memory;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads records that are no longer in FASTER's memory, and verifies each record's checksum. Reading through FASTER
/// would load and checksum entire sectors. Not thread-safe.
/// </summary>
internal sealed class RecordFileReader(StoreDevice device, ReadSink sink)
{
    private readonly ReadAhead _ahead = new(device.ReadAt);

    /// <summary>
    /// Passes a record to the sink. Corruption is reported through <see cref="StoreDevice.TakeReadFailure"/>.
    /// </summary>
    /// <param name="key">The requested key.</param>
    /// <param name="place">The record's location.</param>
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
        if (!RawRecords.TryReadHeader(bytes, out RevisionKey found, out int length) || !found.Is(key))
            return false;
        if (RawRecords.HeaderBytes + length <= bytes.Length)
            return Give(key, bytes.Slice(RawRecords.HeaderBytes, length));
        byte[] large = BoundedArrayPool.Instance.Rent(length);
        try
        {
            int read = device.ReadAt(place.Address + RawRecords.HeaderBytes, large.AsSpan(0, length));
            return Give(key, large.AsSpan(0, read));
        }
        finally
        {
            BoundedArrayPool.Instance.Return(large);
        }
    }

    private bool Give(in RevisionKey key, ReadOnlySpan<byte> stored)
    {
        sink.Take(key, stored);
        return sink.IsValid;
    }
}
