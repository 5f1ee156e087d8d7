namespace EtcdNet.Storage.Faster;

/// <summary>The location of a record in the hybrid log.</summary>
/// <param name="Address">The address of its first byte: a multiple of 8, below 2^48.</param>
/// <param name="Bytes">Its size, a multiple of 8. The index caps it at <see cref="BytesMax"/>.</param>
internal readonly record struct RecordPlace(long Address, int Bytes)
{
    /// <summary>The largest size that the index can represent.</summary>
    internal const int BytesMax = (16 << 10) - 8;
}
