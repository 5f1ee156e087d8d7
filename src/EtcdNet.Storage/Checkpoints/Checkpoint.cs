using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine;
using Google.Protobuf;

namespace EtcdNet.Storage.Checkpoints;

/// <summary>
/// A recovery point: an image of the state machine and the matching address range of the revision store.
/// </summary>
public sealed record Checkpoint
{
    /// <summary>
    /// The checkpoint's number, which increases by one within a data directory. It is 0 until the checkpoint is stored.
    /// </summary>
    public ulong Sequence { get; init; }

    /// <summary>The number of the store's directory. Installing a snapshot starts a new generation.</summary>
    public required ulong Generation { get; init; }

    /// <summary>The path of the store's directory.</summary>
    public required string StoreDirectory { get; init; }

    /// <summary>The state of the state machine, apart from the records.</summary>
    public required StateImage Image { get; init; }

    /// <summary>The first hybrid log address that belongs to the store.</summary>
    public required long BeginAddress { get; init; }

    /// <summary>The hybrid log address after the last record.</summary>
    public required long TailAddress { get; init; }

    /// <summary>log2 of the store's page size.</summary>
    public required int PageBits { get; init; }

    /// <summary>log2 of the store's file size.</summary>
    public required int SegmentBits { get; init; }

    /// <summary>The size of the live records, which are those that compaction has not released.</summary>
    public required long LiveBytes { get; init; }

    /// <summary>
    /// Whether the checkpoint is a snapshot from the leader. Such a checkpoint becomes durable before the WAL is reset
    /// to it, so after a crash it may be ahead of the WAL. Any other checkpoint that is ahead of the WAL means that the
    /// WAL has lost data.
    /// </summary>
    public bool IsInstall { get; init; }

    /// <summary>
    /// The CRC-32C of each hybrid log page from <see cref="BeginAddress"/> through <see cref="TailAddress"/>, without
    /// the CRC's final inversion.
    /// </summary>
    public required IReadOnlyList<uint> PageChecksums { get; init; }

    /// <summary>Returns whether the image holds v2 data, without parsing the rest of the state.</summary>
    internal bool HasV2Data()
    {
        var state = new FieldReader(Image.SmallState.Span);
        if (!TrySeek(ref state, SmallState.V2FieldNumber) || !state.TryReadBytes(out ReadOnlySpan<byte> bytes))
            return false;
        var image = new FieldReader(bytes);
        return TrySeek(ref image, V2Image.HasDataFieldNumber) && image.TryReadVarint(out ulong value) && value != 0;
    }

    private static bool TrySeek(ref FieldReader reader, int field)
    {
        while (reader.TryReadTag(out uint tag))
        {
            if (WireFormat.GetTagFieldNumber(tag) == field)
                return true;
            if (!reader.TrySkip(tag))
                break;
        }
        return false;
    }
}
