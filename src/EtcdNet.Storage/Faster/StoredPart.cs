using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>Receives a record, or one part of it if the record is large and was split into parts.</summary>
internal delegate void PartVisitor(in StoredPart part);

/// <summary>A record or one of its parts, as recovery reads it from a store file or from a page summary.</summary>
internal readonly ref struct StoredPart(long address, RevisionKey key, ReadOnlySpan<byte> stored, int omittedBytes)
{
    /// <summary>The address in the hybrid log.</summary>
    public long Address { get; } = address;

    /// <summary>The revision and part number.</summary>
    public RevisionKey Key { get; } = key;

    /// <summary>The checksum, the flags and the payload, without the omitted bytes.</summary>
    public ReadOnlySpan<byte> Stored { get; } = stored;

    /// <summary>The number of payload bytes that a summary leaves out.</summary>
    public int OmittedBytes { get; } = omittedBytes;

    /// <summary>The space that the part occupies in the hybrid log.</summary>
    public int Bytes => (int)RecordSize.OfPart(Stored.Length + OmittedBytes - RecordCodec.HeaderBytes);
}
