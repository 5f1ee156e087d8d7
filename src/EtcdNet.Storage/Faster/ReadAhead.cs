namespace EtcdNet.Storage.Faster;

/// <summary>
/// A read-ahead buffer. It saves one system call per record when a reader visits adjacent records of the store, or
/// adjacent pages of a bbolt file.
/// </summary>
internal sealed class ReadAhead(ReadAhead.ReadFile read)
{
    private const int Capacity = 32 << 10;
    private const int GapMax = 4 << 10;

    private readonly byte[] _bytes = GC.AllocateUninitializedArray<byte>(Capacity);
    private long _start;
    private int _length;
    private long _lastEnd = long.MaxValue;

    /// <summary>Reads from an address into a buffer and returns the number of bytes read.</summary>
    internal delegate int ReadFile(long address, Span<byte> target);

    /// <summary>
    /// Returns a record's bytes, which are valid until the next call. The result is shorter if the file ends early.
    /// </summary>
    /// <param name="place">The record's location.</param>
    /// <param name="finalUntil">The address below which the files no longer change.</param>
    /// <exception cref="StoreCorruptedException">The read failed.</exception>
    public ReadOnlySpan<byte> Read(RecordPlace place, long finalUntil)
    {
        bool follows = place.Address - _lastEnd is >= 0 and <= GapMax;
        _lastEnd = place.Address + place.Bytes;
        if (place.Address >= _start && _lastEnd <= _start + _length)
            return _bytes.AsSpan((int)(place.Address - _start), place.Bytes);
        (_start, _length) = (place.Address, 0);
        if (follows)
            Fill((int)Math.Min(Capacity, finalUntil - _start));
        return _bytes.AsSpan(0, _length >= place.Bytes ? place.Bytes : read(_start, _bytes.AsSpan(0, place.Bytes)));
    }

    /// <summary>Discards the buffered data, so that the next read goes to the file.</summary>
    public void Forget() => _length = 0;

    private void Fill(int length)
    {
        try
        {
            _length = read(_start, _bytes.AsSpan(0, length));
        }
        catch (Exception error) when (error is StoreCorruptedException or IOException)
        {
            // The failure may lie after the requested record, so the caller retries with just that record.
        }
    }
}
