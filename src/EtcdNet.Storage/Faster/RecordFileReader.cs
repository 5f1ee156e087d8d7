using System.Buffers;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads records that have left FASTER's memory, each proven by its own checksum. FASTER would read whole sectors, whose checksums would have to be taken too.
/// One thread at a time.
/// </summary>
internal sealed class RecordFileReader(StoreDevice device, ReadSink sink)
{
    private readonly ReadAhead _ahead = new(device.ReadAt);

    /// <summary>Gives the sink the record at a place, unless it has another key of the same hash. Damage is left for <see cref="StoreDevice.TakeReadFailure"/>.</summary>
    /// <param name="key">What is wanted.</param>
    /// <param name="place">Where the index has its hash.</param>
    /// <param name="finalUntil">Below this address the files do not change any more.</param>
    internal void Read(in RevisionKey key, RecordPlace place, long finalUntil)
    {
        try
        {
            // The first time it may be what was read long ago, or read wrongly.
            for (int attempt = 0; attempt < 2; attempt++)
            {
                if (IsIntact(key, place, _ahead.Read(place, finalUntil)))
                    return;
                sink.Found = false;
                _ahead.Forget();
            }
            StoreDevice.NoteReadFailure(device.Damaged(place.Address, StoreDevice.NotWhatWasWritten));
        }
        catch (StoreDamagedException failure)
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
