using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using static EtcdNet.StateMachine.Tests.Support.KeyShapes;

namespace EtcdNet.StateMachine.Tests.Mvcc.Index;

/// <summary>Compares the index with lists of versions, and checks its memory use.</summary>
public sealed class KeyIndexTests
{
    private readonly KeyIndex _index = new();
    private readonly SortedDictionary<string, List<KeyVersion>> _model = new(StringComparer.Ordinal);
    private long _revision = 1;
    private long _pruned;

    [Theory]
    [InlineData(1, "short", 3000)]
    [InlineData(2, "short", 5)]
    [InlineData(3, "wide", 3000)]
    [InlineData(4, "mixed", 1000)]
    public void Counts_and_versions_are_right_at_every_retained_revision(int seed, string shape, int keyCount)
    {
        var random = new Random(seed);
        string[] keys = [.. Enumerable.Range(0, keyCount).Select(_ => Next(random, shape))];
        long compacted = 1;
        KeyIndex.PrunePass? pass = null;
        for (int i = 0; i < 30_000; i++)
        {
            string key = keys[random.Next(keys.Length)];
            List<KeyVersion> versions = _model.TryGetValue(key, out var known) ? known : _model[key] = [];
            versions.Add(Write(key, deletes: versions is [.., { IsTombstone: false }] && random.Next(3) == 0));
            if (pass is null && random.Next(2000) == 0)
                pass = Prune(compacted = random.NextInt64(compacted, _revision + 1));
            pass = pass is not null && pass.Step(random.Next(1, 20)) ? pass : null;
            if (random.Next(200) == 0)
                Compare(random.GetItems(keys, 2), Math.Max(compacted, _revision - random.Next(1 << random.Next(14))));
        }
        Prune(_revision + 1).Step(long.MaxValue);
        Assert.Equal(_model.Values.Count(static versions => !versions[^1].IsTombstone), _index.KeyCount);
        Assert.Equal(30_000 - _index.KeyCount, _pruned);
    }

    [Theory]
    [InlineData("p|p")]
    [InlineData("|pp")]
    [InlineData("pp|pd")]
    [InlineData("|ppd")]
    [InlineData("p|dpp")]
    [InlineData("pd|p")]
    public void A_count_searches_no_older_version_after_two_creations_and_deletions(string changes)
    {
        const int Keys = 5000;
        long old = 0;
        foreach (char change in changes)
        {
            for (int i = 0; i < Keys; i++)
                Write(change == '|' ? "z" : $"k{i}", deletes: change == 'd');
            old = change == '|' ? _revision : old;
        }
        long before = PageAccesses.OnThisThread;
        long count = _index.WorkingReader.Count(KeyRange.Of(Bytes("k"), Bytes("l")), old);
        Assert.Equal(changes.Contains("p|", StringComparison.Ordinal) ? Keys : 0, count);
        Assert.InRange(PageAccesses.OnThisThread - before, 1, Keys / 10);
    }

    [Fact]
    public void Versions_with_numbers_of_any_length_are_stored_exactly()
    {
        var random = new Random(5);
        long Any(int bits) => random.NextInt64(1L << random.Next(bits + 1));
        for (int i = 0; i < 10_000; i++)
        {
            var version = new KeyVersion { Main = 1 + Any(49), Sub = (int)Any(30), Version = 1 + Any(45) };
            (version.Create, version.Lease) = (1 + random.NextInt64(version.Main), Any(62) * random.Next(-1, 2));
            (version.Address, version.Size, version.Crc) = (Any(48), (int)Any(31), (uint)Any(32));
            _index.Set("k"u8, version);
            Assert.True(_index.WorkingReader.TryGetExact("k"u8, version.Revision, out KeyVersion found));
            Assert.Equal(version, found);
        }
    }

    [Fact]
    public void A_key_can_have_a_million_versions_and_their_slabs_return_to_the_heap()
    {
        for (int i = 0; i < 1_000_000; i++)
            Write("k");
        for (long revision = 2; revision <= _revision; revision += 997)
            Assert.True(_index.WorkingReader.TryGetLive("k"u8, revision, out KeyVersion one) && one.Main == revision);
        Assert.InRange(_index.SlabBytes, 20_000_000, 45_000_000);

        Prune(_revision).Step(long.MaxValue);
        Shrink();
        Assert.Equal(999_999, _pruned);
        Assert.InRange(_index.SlabBytes, 0, 3 << 20);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Slabs_return_to_the_heap_after_a_large_deletion(bool isScattered)
    {
        const int Keys = 300_000;
        for (int i = 0; i < Keys; i++)
            Write($"key{i:d6}");
        _index.Publish();
        for (int i = 0; i < Keys; i++)
        {
            if (isScattered ? i % 20 > 0 : i < Keys - (Keys / 20))
                Write($"key{i:d6}", deletes: true);
        }
        // A deletion in one batch must not retain all the pages that it replaces.
        Assert.InRange(_index.SlabBytes, 15 << 20, _index.UsedBytes + (1 << 20));

        using (_index.CaptureImage())
            Prune(_revision + 1).Step(long.MaxValue);
        Shrink();
        Assert.Equal(Keys / 20, _index.Reader.Count(KeyRange.All, _revision));
        Assert.InRange(_index.SlabBytes, 0, 4 << 20);
    }

    [Fact]
    public void Keys_and_versions_allocate_nothing_but_slabs()
    {
        byte[][] keys = [.. Enumerable.Range(0, 100_000).Select(static i => Bytes($"/registry/pods/default/{i}"))];
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int i = 1; i <= 2 * keys.Length; i++)
            _index.Set(keys[i % keys.Length], new KeyVersion { Main = i, Create = 1, Version = 1 });
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, _index.SlabBytes + (2 * keys.Length));
    }

    [Fact]
    public void Keys_of_the_largest_size_that_differ_only_at_the_end_are_told_apart()
    {
        string[] keys = [.. Enumerable.Range(10, 20).Select(static i => new string('k', 1_500_000) + i)];
        foreach (string key in Enumerable.Reverse(keys))
            _model[key] = [Write(key)];
        Compare([keys[3], keys[9]], _revision);
        Assert.InRange(_index.UsedBytes, 30_000_000, 30_100_000);
    }

    [Fact]
    public void A_scan_returns_each_key_once_while_every_page_is_replaced()
    {
        string[] keys = [.. Enumerable.Range(0, 3000).Select(static i => $"{i:d4}".PadRight(i % 300))];
        Array.ForEach(keys, key => Write(key));
        _index.Publish();
        (var random, var seen, long revision) = (new Random(6), new List<string>(), _revision);
        foreach (KeyHistory item in _index.Reader.Keys(KeyRange.All, revision))
        {
            foreach (string key in random.GetItems(keys, 3))
            {
                Write(random.Next(2) == 0 ? key : $"{key}+", deletes: random.Next(2) == 0);
                _index.Publish();
            }
            if (item.TryGetLive(revision, out _))
                seen.Add(Text(item.KeyToArray()));
        }
        Assert.Equal(keys, seen);
    }

    private void Shrink()
    {
        for (int steps = 0; _index.Shrink(); steps++)
            Assert.InRange(steps, 0, 100);
    }

    private KeyIndex.PrunePass Prune(long revision) => new(_index, revision, (_, in _) => _pruned++);

    private KeyVersion Write(string key, bool deletes = false)
    {
        KeyVersion last = _index.Newest(Bytes(key));
        var version = new KeyVersion { Main = ++_revision, Address = 300 * _revision, Size = 300 };
        if (!deletes)
            (version.Create, version.Version) = (last.IsTombstone ? _revision : last.Create, last.Version + 1);
        _index.Set(Bytes(key), version);
        return version;
    }

    private void Compare(string[] bounds, long revision)
    {
        _index.Publish();
        KeyRange range = KeyRange.Of(Bytes(bounds[0]), revision % 4 == 0 ? [0] : Bytes(bounds[1]));
        var found = new List<(string, KeyVersion)>();
        foreach (KeyHistory item in _index.Reader.Keys(range, revision))
        {
            if (item.TryGetLive(revision, out KeyVersion version))
                found.Add((Text(item.KeyToArray()), version));
        }
        Assert.True(found.SequenceEqual(
            from pair in _model
            let version = pair.Value.FindLast(version => version.Main <= revision)
            where !version.IsTombstone && range.Contains(Bytes(pair.Key))
            select (pair.Key, version)));
        Assert.Equal(found.Count, _index.Reader.Count(range, revision));
    }
}
