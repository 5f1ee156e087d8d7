using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Fuzz.Targets;

/// <summary>Recovery of EtcdNet's write-ahead log. <see cref="WalBuilder"/> turns the input into files.</summary>
internal sealed class WalTarget : IFuzzTarget
{
    private static readonly WalOptions s_options =
        new() { SegmentBytes = WalOptions.SegmentBytesMin, PrepareAhead = false };

    public IEnumerable<string> Assemblies => ["EtcdNet.Storage"];

    public IEnumerable<byte[]> Seeds()
    {
        byte[] metadata = Record(WalRecordType.Metadata, 7, 9);
        byte[][] start = [Segment(1), metadata, State(0, 0), Entry(1, 1), Entry(2, 1), State(1, 1)];
        yield return Parts.Join([.. start, Entry(2, 2), State(2, 2), [WalBuilder.SyncedMark], Entry(3, 2)]);
        yield return Parts.Join([.. start, [WalBuilder.RawBytes, .. Entry(3, 1), 0, 0, 0, 0, 0], Entry(4, 1)]);
        yield return Parts.Join(
        [
            .. start, Record(WalRecordType.Seal), Segment(3), metadata, State(1, 1), Entry(3, 1),
            Record(WalRecordType.Snapshot, 9, 2), State(2, 9), Entry(10, 2),
            [(byte)WalRecordType.Close | WalBuilder.AfterSync],
        ]);

        static byte[] Record(WalRecordType type, params ulong[] fields) =>
            [(byte)type, .. fields.SelectMany(BitConverter.GetBytes)];
        static byte[] Segment(ulong firstIndex) => [WalBuilder.NewSegment, .. BitConverter.GetBytes(firstIndex)];
        static byte[] State(ulong term, ulong commit) => Record(WalRecordType.HardState, term, 0, commit);
        static byte[] Entry(ulong index, ulong term) => [.. Record(WalRecordType.Entry, index, term), 0, .. "data"u8];
    }

    public bool Run(byte[] input)
    {
        SimDisk disk = WalBuilder.Build(Parts.Split(input));
        WalContents read;
        try
        {
            read = Wal.Read(disk, WalBuilder.Directory);
        }
        catch (WalCorruptedException)
        {
            return false;
        }
        foreach ((int position, Entry entry) in read.Entries.Index())
            Check.That(entry.Index == read.FirstIndex + (ulong)position, "entries are consecutive");
        Check.That(read.HardState.Commit <= read.LastIndex, "committed entries exist");
        Entry[] tail = [.. Wal.Read(disk, WalBuilder.Directory, fromIndex: read.FirstIndex + 1).Entries];
        Check.That(AreEqual(tail, read.Entries.Skip(1)), "skipping an entry does not change the others");
        // One more entry would exceed the range of indexes.
        if (read.LastIndex < WalRecord.PositionMax - 1)
            AppendAndReopen(disk, read);
        return true;
    }

    private static void AppendAndReopen(SimDisk disk, WalContents read)
    {
        var next = new Entry(EntryType.Normal, read.HardState.Term, read.LastIndex + 1, "next"u8.ToArray());
        Entry[] expected = [.. read.Entries, next];
        using (Wal wal = Wal.Open(disk, WalBuilder.Directory, options: s_options).Wal)
        {
            wal.Save(null, [next]);
            IReadOnlyList<Entry> found = wal.Reader.Read(read.FirstIndex, next.Index + 1, ulong.MaxValue);
            Check.That(AreEqual(found, expected), "the entry reader returns the recovered entries");
        }
        WalContents reread = Wal.Read(disk, WalBuilder.Directory);
        Check.That(reread.LastIndex == next.Index, "a recovered log can be appended to and recovered again");
        // A log without entries may end before its first segment begins. MemberFiles reports that as a missing segment.
        Check.That(read.Entries.Count == 0 || AreEqual(reread.Entries, expected), "appending keeps the other entries");
        Check.That(reread.TornBytes == 0, "recovery removes a torn write");
    }

    private static bool AreEqual(IEnumerable<Entry> left, IEnumerable<Entry> right) =>
        left.Select(Describe).SequenceEqual(right.Select(Describe));

    private static (ulong, ulong, EntryType, string) Describe(Entry entry) =>
        (entry.Index, entry.Term, entry.Type, Convert.ToHexString(entry.Data.Span));
}
