using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Tests.Damage;

/// <summary>Parses the batches of a WAL segment independently of the reader under test.</summary>
internal sealed class LogEnd
{
    private readonly List<(int Start, int End, uint SyncedBefore, ulong Entry)> _frames = [];

    public LogEnd(byte[] file)
    {
        int at = WalSegmentHeader.Bytes;
        while (WalFrame.TryReadSize(file.AsSpan(at), file.Length - at, out int size))
        {
            ReadOnlySpan<byte> frame = file.AsSpan(at, size);
            ulong entry = WalFrame.Type(frame) == WalRecordType.Entry ? WalRecord.ReadEntryIndex(WalFrame.Payload(frame)) : 0;
            _frames.Add((at, at + size, WalFrame.SyncedBefore(frame), entry));
            at += size;
        }
    }

    /// <summary>The start and end offsets of all frames.</summary>
    public IEnumerable<int> Edges => _frames.SelectMany(frame => new[] { frame.Start, frame.End }).Distinct();

    /// <summary>
    /// Returns true if every batch from the first lost entry onward was damaged, so that no intact batch was dropped.
    /// </summary>
    public bool IsWipedFrom(ulong firstLost, byte[] before, byte[] after)
    {
        int first = _frames.FindIndex(frame => frame.Entry == firstLost);
        return first >= 0 && _frames.Skip(first).GroupBy(frame => frame.SyncedBefore).All(batch =>
        {
            (int start, int end) = (batch.First().Start, batch.Last().End);
            return end > after.Length || !before.AsSpan(start, end - start).SequenceEqual(after.AsSpan(start, end - start));
        });
    }
}
