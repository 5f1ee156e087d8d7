using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// Sorts key-value pairs in bounded memory. The pairs go to a temporary file. Their keys and positions are sorted in
/// runs, which go to the same file in small blocks, and reading merges the runs.
/// </summary>
/// <param name="runBytes">The memory for the keys of one run.</param>
public sealed class KeySorter(int runBytes = 8 << 20) : IDisposable
{
    private const int EntryOverheadBytes = 64;
    private const int BlockBytes = 16 << 10;

    private readonly BufferedStream _file = new(ScratchFile.Create(Path.GetTempPath(), "the keys"), 1 << 16);
    private readonly List<List<Extent>> _runs = [];
    private readonly List<Entry> _pending = [];
    private long _pendingBytes;
    private long _length;

    /// <summary>Adds a pair, which replaces any earlier one with its key.</summary>
    public void Add(KeyValue pair)
    {
        _pending.Add(new Entry(pair.Key.ToByteArray(), Append(pair.ToByteArray())));
        if ((_pendingBytes += pair.Key.Length + EntryOverheadBytes) >= runBytes)
            EndRun();
    }

    /// <summary>Returns the last pair of each key in order, and whether it replaced another.</summary>
    public IEnumerable<(KeyValue Pair, bool IsRepeated)> Read()
    {
        EndRun();
        _file.Flush();
        var heads = new PriorityQueue<IEnumerator<Entry>, Entry>();
        foreach (List<Extent> run in _runs)
            Advance(EntriesOf(run).GetEnumerator());
        bool isRepeated = false;
        while (heads.TryDequeue(out IEnumerator<Entry>? run, out Entry? entry))
        {
            Advance(run);
            bool isReplaced = heads.TryPeek(out _, out Entry? next) && next.Key.AsSpan().SequenceEqual(entry.Key);
            if (!isReplaced)
                yield return (KeyValue.Parser.ParseFrom(BytesAt(entry.Record)), isRepeated);
            isRepeated = isReplaced;
        }

        void Advance(IEnumerator<Entry> run)
        {
            if (run.MoveNext())
                heads.Enqueue(run, run.Current);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();

    private void EndRun()
    {
        _pending.Sort();
        List<Extent> run = [];
        using var block = new MemoryStream();
        using var writer = new BinaryWriter(block);
        for (int i = 0; i < _pending.Count; i++)
        {
            (byte[] key, Extent record) = _pending[i];
            writer.Write(key.Length);
            writer.Write(key);
            writer.Write(record.Offset);
            writer.Write(record.Length);
            if (block.Length < BlockBytes && i < _pending.Count - 1)
                continue;
            run.Add(Append(block.ToArray()));
            block.SetLength(0);
        }
        _runs.Add(run);
        _pending.Clear();
        _pendingBytes = 0;
    }

    private IEnumerable<Entry> EntriesOf(List<Extent> run)
    {
        foreach (Extent block in run)
        {
            using var reader = new BinaryReader(new MemoryStream(BytesAt(block)));
            while (reader.BaseStream.Position < block.Length)
                yield return new(reader.ReadBytes(reader.ReadInt32()), new(reader.ReadInt64(), reader.ReadInt32()));
        }
    }

    private Extent Append(byte[] bytes)
    {
        var extent = new Extent(_length, bytes.Length);
        _file.Write(bytes);
        _length += bytes.Length;
        return extent;
    }

    // The buffer is bypassed, because the reads are small and scattered.
    private byte[] BytesAt(Extent extent)
    {
        byte[] bytes = new byte[extent.Length];
        _file.UnderlyingStream.Position = extent.Offset;
        _file.UnderlyingStream.ReadExactly(bytes);
        _file.UnderlyingStream.Position = _length;
        return bytes;
    }

    private readonly record struct Extent(long Offset, int Length);

    private sealed record Entry(byte[] Key, Extent Record) : IComparable<Entry>
    {
        public int CompareTo(Entry? other) => Key.AsSpan().SequenceCompareTo(other!.Key) is not 0 and var order
            ? order
            : Record.Offset.CompareTo(other.Record.Offset);
    }
}
