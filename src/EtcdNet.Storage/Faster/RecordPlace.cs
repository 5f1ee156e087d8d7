using EtcdNet.StateMachine;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>The location of a record in the hybrid log.</summary>
/// <param name="Address">The address of its first byte: a multiple of 8, below 2^48.</param>
/// <param name="Bytes">The size to read first: a multiple of 8, and at most <see cref="BytesMax"/>.</param>
internal readonly record struct RecordPlace(long Address, int Bytes)
{
    /// <summary>The rest of a larger record is read separately.</summary>
    internal const int BytesMax = (16 << 10) - 8;

    internal static RecordPlace Of(in RecordLocation record) =>
        new(record.Address, (int)Math.Min(RecordSize.OfPart(record.Size), BytesMax));
}
