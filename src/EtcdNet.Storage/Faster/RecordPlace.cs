namespace EtcdNet.Storage.Faster;

/// <summary>Where a record is in the log.</summary>
/// <param name="Address">Of its first byte: a multiple of 8, below 2^48.</param>
/// <param name="Bytes">What it takes there, a multiple of 8. The index gives <see cref="BytesMax"/> for that many and more.</param>
internal readonly record struct RecordPlace(long Address, int Bytes)
{
    /// <summary>The largest length that the index tells apart.</summary>
    internal const int BytesMax = (16 << 10) - 8;
}
