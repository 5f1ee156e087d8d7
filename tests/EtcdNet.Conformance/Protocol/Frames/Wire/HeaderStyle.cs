namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>How a client represents a field in HPACK (RFC 7541, section 6).</summary>
internal enum Indexing
{
    /// <summary>Refers to the table if it has the field, and adds the field otherwise.</summary>
    Table,

    /// <summary>Adds the field even if the table has it.</summary>
    AddAgain,

    /// <summary>A literal without indexing.</summary>
    Literal,

    /// <summary>A literal that is never indexed.</summary>
    Sensitive,
}

/// <summary>How a header block is encoded and framed. The default is that of grpc-go.</summary>
internal sealed record HeaderStyle
{
    public static HeaderStyle Usual { get; } = new();

    /// <summary>The representation of all fields, or null to choose one for each field.</summary>
    public Indexing? Indexing { get; init; } = Wire.Indexing.Table;

    /// <summary>Whether strings have Huffman coding, or null to choose for each string.</summary>
    public bool? HasHuffman { get; init; } = true;

    /// <summary>Whether a literal field spells out a name that the table has.</summary>
    public bool SpellsNames { get; init; }

    /// <summary>The table size updates at the start of the block.</summary>
    public IReadOnlyList<int> TableSizes { get; init; } = [];

    /// <summary>The number of CONTINUATION frames, in addition to those that a large block needs.</summary>
    public int Continuations { get; init; }

    /// <summary>The last offset in the block at which these CONTINUATION frames may begin.</summary>
    public int LastCut { get; init; } = int.MaxValue;

    /// <summary>Whether an empty CONTINUATION frame ends the block.</summary>
    public bool HasEmptyEnd { get; init; }

    public int? Padding { get; init; }

    public bool HasPriority { get; init; }

    public static HeaderStyle Choose(Random random) => random.Next(3) == 0 ? Usual : new()
    {
        Indexing = random.Next(2) == 0 ? null : (Indexing)random.Next(4),
        HasHuffman = random.Next(3) == 0 ? null : random.Next(2) == 0,
        SpellsNames = random.Next(4) == 0,
        TableSizes = random.Next(10) == 0 ? [0, HpackTable.SizeMax] : [],
        Continuations = random.Next(4) == 0 ? random.Next(1, 7) : 0,
        Padding = random.Next(6) == 0 ? random.Next(256) : null,
        HasPriority = random.Next(6) == 0,
    };
}
