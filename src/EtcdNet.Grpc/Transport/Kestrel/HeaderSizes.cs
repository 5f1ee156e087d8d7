namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Computes an upper bound for the decoded size of a connection's HPACK data (RFC 7541), without decoding it. One byte
/// can stand for a field of 4 KiB. Invalid input gives meaningless sizes, but Kestrel then closes the connection.
/// </summary>
internal sealed class HeaderSizes
{
    private const int FieldOverhead = 32, StaticEntries = 61, StaticFieldBytesMax = 64, TableBytes = 4 << 10;

    // The sizes of the newest entries of the dynamic table. Indexes count from the newest, so eviction can be ignored.
    private readonly (short Name, short Field)[] _table = new (short, short)[TableBytes / FieldOverhead];
    private int _newest;
    private Part _part;
    private int _firstByte;
    private int _shift = -1; // of the current integer's next byte; -1 between integers
    private long _integer;
    private long _stringBytesLeft;
    private long _nameBytes;
    private bool _isAddedToTable;

    private enum Part
    {
        Index,
        NameLength,
        ValueLength,
    }

    /// <summary>The largest size that a name or value has announced.</summary>
    public long LongestString { get; private set; }

    /// <summary>Reads the next piece of a header block, and returns by how much it enlarges the header list.</summary>
    public long Add(ReadOnlySpan<byte> piece)
    {
        long size = 0;
        while (!piece.IsEmpty)
        {
            int skipped = (int)Math.Min(_stringBytesLeft, piece.Length);
            _stringBytesLeft -= skipped;
            if (skipped == 0 && CompletesInteger(piece[0]))
                size += _part == Part.Index ? BeginField() : BeginString();
            piece = piece[Math.Max(1, skipped)..];
        }
        return size;
    }

    private bool CompletesInteger(byte next)
    {
        if (_shift < 0)
        {
            int mask = next switch { >= 0x80 => 0x7f, >= 0x40 => 0x3f, >= 0x20 => 0x1f, _ => 0x0f };
            mask = _part == Part.Index ? mask : 0x7f;
            (_firstByte, _integer) = (next, next & mask);
            _shift = _integer == mask ? 0 : -1;
        }
        else
        {
            _integer = Math.Min(int.MaxValue, _integer + ((long)(next & 0x7f) << _shift));
            _shift = next >= 0x80 ? Math.Min(_shift + 7, 35) : -1;
        }
        return _shift < 0;
    }

    private long BeginField()
    {
        bool changesTableSize = _firstByte is >= 0x20 and < 0x40;
        if (changesTableSize)
            return 0;
        (int name, int field) = _integer <= StaticEntries
            ? (StaticFieldBytesMax - FieldOverhead, StaticFieldBytesMax)
            : _table[(_newest - (_integer - StaticEntries - 1)) & (_table.Length - 1)];
        if (_firstByte >= 0x80)
            return field;
        _isAddedToTable = _firstByte >= 0x40;
        (_part, _nameBytes) = _integer == 0 ? (Part.NameLength, 0) : (Part.ValueLength, name);
        return FieldOverhead + _nameBytes;
    }

    private long BeginString()
    {
        _stringBytesLeft = _integer;
        long size = _firstByte >= 0x80 ? _integer * 8 / ShortHuffmanCodes.LengthMin : _integer;
        LongestString = Math.Max(LongestString, size);
        if (_part == Part.NameLength)
        {
            (_part, _nameBytes) = (Part.ValueLength, size);
            return size;
        }
        _part = Part.Index;
        if (_isAddedToTable)
        {
            _newest = (_newest + 1) % _table.Length;
            _table[_newest] = (Bounded(_nameBytes), Bounded(FieldOverhead + _nameBytes + size));
        }
        return size;

        static short Bounded(long bytes) => (short)Math.Min(bytes, TableBytes);
    }
}
