namespace EtcdNet.Storage.Faster;

/// <summary>A reader's buffer for the store's files. Who goes through records that lie one behind the other would ask the system for each of them.</summary>
/// <param name="read">Reads the files.</param>
internal sealed class ReadAhead(ReadAhead.ReadFile read)
{
    private const int Capacity = 32 << 10;
    private const int GapMax = 4 << 10;

    private readonly byte[] _bytes = GC.AllocateUninitializedArray<byte>(Capacity);
    private long _start;
    private int _length;
    private long _lastEnd = long.MaxValue;

    /// <summary>Reads at an address into a buffer; gives the number of bytes.</summary>
    internal delegate int ReadFile(long address, Span<byte> target);

    /// <summary>The bytes of a place, valid until the next call; fewer where the file ends.</summary>
    /// <param name="place">What is wanted.</param>
    /// <param name="finalUntil">Below this address the files do not change any more.</param>
    /// <exception cref="StoreDamagedException">The disk cannot read them.</exception>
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

    /// <summary>What was read is wrong: the next read asks the files again.</summary>
    public void Forget() => _length = 0;

    private void Fill(int length)
    {
        try
        {
            _length = read(_start, _bytes.AsSpan(0, length));
        }
        catch (StoreDamagedException)
        {
            // The damage may be behind the record.
        }
    }
}
