using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Tests readers whose records are moved by collection, and whose old pages are released.</summary>
public sealed class MovedRecordTests
{
    private static readonly ByteString s_start = ByteString.CopyFromUtf8("k");
    private static readonly ByteString s_end = ByteString.CopyFromUtf8("l");

    // A file of one page is deleted, and a larger one gets holes.
    [Theory]
    [InlineData(21)]
    [InlineData(26)]
    public void Paused_readers_continue_after_their_pages_are_released(int segmentBits)
    {
        using var member = new Life(new SimDisk(), segmentBits);
        long revision = Fill(member);
        using PinnedState state = member.Machine.Pin();
        IEnumerable<string>[] reads = Reads(member.Machine.Store, state.History, revision);
        List<string>[] expected = [.. reads.Select(static read => read.ToList())];
        IEnumerator<string>[] readers = [.. reads.Select(static read => read.GetEnumerator())];
        for (int step = 0; step <= expected.Max(static lines => lines.Count); step++)
        {
            foreach ((IEnumerator<string> reader, List<string> lines) in readers.Zip(expected))
                Assert.Equal(lines.ElementAtOrDefault(step), reader.MoveNext() ? reader.Current : null);
            if (step is 0 or 3)
                MoveEverything(member);
        }
        Assert.Null(member.Store.Backend.Corruption);
    }

    [Fact]
    public void Pinned_readers_follow_moves_after_their_revision_is_compacted()
    {
        using var member = new Life(new SimDisk());
        long revision = Fill(member);
        using PinnedState state = member.Machine.Pin();
        using PinnedHash hash = member.Machine.PinHash();
        using PinnedRange range = member.Machine.Store.OpenRange(RangeAt(revision));
        List<string> expected = Read();

        member.Write(new InternalRaftRequest { DeleteRange = new() { Key = s_start, RangeEnd = s_end } });
        member.Compact(revision + 1);
        MoveEverything(member);

        Assert.Equal(expected, Read());

        List<string> Read() => [.. Records(state.History), .. Chunks(range), $"{hash.Compute(default)}"];
    }

    [Fact]
    public void Previous_values_follow_moves_until_they_are_compacted_and_released()
    {
        using var member = new Life(new SimDisk());
        long revision = Fill(member);
        MvccStore store = member.Machine.Store;
        StoreEvent[] updates = [.. Events(store, revision).Where(static change => change.Previous is not null)];
        List<string?> expected = [.. updates.Select(change => PreviousOf(store, change))];
        Assert.DoesNotContain(null, expected);

        MoveEverything(member);
        Assert.False(member.Store.Backend.TryRead(updates[0].Previous!.Value, new ArrayBufferWriter<byte>(), out _));
        Assert.Equal(expected, updates.Select(change => PreviousOf(store, change)));

        member.Compact(revision);
        MoveEverything(member);
        Assert.All(updates, change => Assert.Null(PreviousOf(store, change)));
        Assert.Null(member.Store.Backend.Corruption);
    }

    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public async Task Concurrent_readers_always_see_the_same_history(DiskKind kind)
    {
        using var temp = new TempDirectory();
        using var member = new Life(kind.Create(), segmentBits: 22, directory: Path.Combine(temp.Path, "data"));
        long revision = Fill(member);
        using PinnedState state = member.Machine.Pin();
        using var stop = new CancellationTokenSource();
        Task[] readers = [.. Reads(member.Machine.Store, state.History, revision).Select(read =>
        {
            List<string> expected = [.. read];
            return Task.Factory.StartNew(
                () =>
                {
                    do
                        Assert.Equal(expected, read.ToList());
                    while (!stop.IsCancellationRequested);
                },
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        })];
        try
        {
            for (int round = 0; round < 5; round++)
            {
                member.Put($"k{round}", 10);
                MoveEverything(member);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(readers);
        }
        Assert.Null(member.Store.Backend.Corruption);
    }

    // Writes small, large and split records and tombstones, and returns the last revision.
    private static long Fill(Life member)
    {
        var random = new Random(1);
        member.Write([.. Enumerable.Range(0, 600).Select(i =>
        {
            ByteString key = ByteString.CopyFromUtf8($"k{i % 200}");
            byte[] value = new byte[i is 350 or 550 ? 1_100_000 : random.Next(i % 20 == 1 ? 40_000 : 1000)];
            random.NextBytes(value);
            return i % 13 == 5
                ? new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = key } }
                : new InternalRaftRequest { Put = new PutRequest { Key = key, Value = ByteString.CopyFrom(value) } };
        })]);
        return member.Machine.Store.CurrentRevision;
    }

    private static void MoveEverything(Life member)
    {
        FasterBackend backend = member.Store.Backend;
        member.Store.Checkpointer.IsUrgent = true;
        backend.EndPage();
        backend.FlushUntil(backend.TailAddress);
        for (long end = backend.TailAddress & -(1L << backend.Options.PageBits); backend.BeginAddress < end;)
            Assert.NotEqual(0, member.Collect(100_000).ScannedBytes);
        member.Checkpoint(savesIndex: true);
        member.Checkpoint();
    }

    // Each enumeration of a sequence repeats the read, one step per element.
    private static IEnumerable<string>[] Reads(MvccStore store, PinnedHistory history, long revision)
    {
        IEnumerable<long> revisions = Enumerable.Range(0, 5).Select(i => revision - (100 * i));
        return
        [
            revisions.Select(at => string.Join('\n', store.Range(RangeAt(at)).Kvs.Select(VersionList.Line))),
            revisions.Select(at => $"{store.Hash(at).Hash}"),
            Events(store, revision).Select(one => $"{VersionList.Line(one.KeyValue)} {PreviousOf(store, one)}"),
            Records(history),
            OpenAndRead(),
        ];

        IEnumerable<string> OpenAndRead()
        {
            using PinnedRange range = store.OpenRange(RangeAt(revision));
            foreach (string chunk in Chunks(range))
                yield return chunk;
        }
    }

    private static RangeRequest RangeAt(long at) => new() { Key = s_start, RangeEnd = s_end, Revision = at };

    private static string? PreviousOf(MvccStore store, StoreEvent change) =>
        change.Previous is { } previous && store.Read(change.KeyValue.Key.Span, previous) is { } pair
            ? VersionList.Line(pair) : null;

    private static IEnumerable<string> Chunks(PinnedRange range)
    {
        range.Rewind();
        var chunk = new ArrayBufferWriter<byte>();
        for (; range.ReadNext(chunk, 10, int.MaxValue) > 0; chunk.ResetWrittenCount())
            yield return $"{Crc32C.Compute(chunk.WrittenSpan)}";
    }

    private static IEnumerable<string> Records(PinnedHistory history)
    {
        history.Rewind();
        while (history.TryReadNext(out Revision revision, out bool isTombstone))
            yield return $"{revision} {isTombstone} {Crc32C.Compute(history.Record.Span)}";
    }

    private static IEnumerable<StoreEvent> Events(MvccStore store, long to)
    {
        using IHistoryCursor cursor = store.Open(s_start.Memory, s_end.Memory, 1, to);
        for (long reached = 0; reached < to;)
        {
            List<StoreEvent> events = [];
            reached = cursor.ReadNext(events, 10);
            foreach (StoreEvent change in events)
                yield return change;
        }
    }
}
