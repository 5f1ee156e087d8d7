namespace EtcdNet.Storage.Records;

/// <summary>
/// Computes the size of a record in the store. Each part has FASTER's 8-byte header, a 16-byte key, a 4-byte length and
/// an 8-byte part header, and is padded to a multiple of 8.
/// </summary>
internal static class RecordSize
{
    internal const int OverheadBytes = 8 + 16 + 4 + RecordCodec.HeaderBytes;

    internal static long Of(int bytes)
    {
        int parts = RecordCodec.PartCount(bytes);
        int lastPart = bytes - (parts - 1) * RecordCodec.PartBytesMax;
        return (parts - 1) * OfPart(RecordCodec.PartBytesMax) + OfPart(lastPart);
    }

    internal static long OfPart(int bytes) => (OverheadBytes + bytes + 7) & ~7;
}
