using System.Buffers;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads records that are no longer in FASTER's memory, and verifies each record's checksum. Reading through FASTER
/// would load and checksum entire sectors. Not thread-safe.
/// </summary>
internal sealed class RecordFileReader(StoreDevice device, ReadSink sink)
{
    private readonly ReadAhead _ahead = new(device.ReadAt);

    /// <summary>
    /// Passes a record to the sink, unless it has a different key with the same hash. Corruption is reported through
    /// <see cref="StoreDevice.TakeReadFailure"/>.
    /// </summary>
    /// <param name="key">The requested key.</param>
    /// <param name="place">The location that the index has for the key's hash.</param>
    /// <param name="finalUntil">The address below which the files no longer change.</param>
    internal void Read(in RevisionKey key, RecordPlace place, long finalUntil)
    {
        try
        {
            // The first attempt may see stale buffered data or a transient read error.
            for (int attempt = 0; attempt < 2; attempt++)
            {
                if (IsIntact(key, place, _ahead.Read(place, finalUntil)))
                    return;
                sink.Found = false;
                _ahead.Forget();
            }
            StoreDevice.NoteReadFailure(device.Damaged(place.Address, StoreDevice.NotWhatWasWritten));
        }
        catch (StoreCorruptedException failure)
        {
            StoreDevice.NoteReadFailure(failure);
        }
    }

    private bool IsIntact(in RevisionKey key, RecordPlace place, ReadOnlySpan<byte> bytes)
    {
        if (!RawRecords.TryReadHeader(bytes, out RevisionKey found, out int length))
            return false;
        if (!found.Is(key))
            return found.Hash == key.Hash;
        if (RawRecords.HeaderBytes + length <= bytes.Length)
            return Give(key, bytes.Slice(RawRecords.HeaderBytes, length));
        byte[] large = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            return Give(key, large.AsSpan(0, device.ReadAt(place.Address + RawRecords.HeaderBytes, large.AsSpan(0, length))));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(large);
        }
    }

    private bool Give(in RevisionKey key, ReadOnlySpan<byte> stored)
    {
        sink.Take(key, stored);
        return sink.IsValid;
    }
}
