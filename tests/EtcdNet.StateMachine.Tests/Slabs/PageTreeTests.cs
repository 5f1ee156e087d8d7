using EtcdNet.StateMachine.Slabs;
using static EtcdNet.StateMachine.Tests.Support.KeyShapes;

namespace EtcdNet.StateMachine.Tests.Slabs;

/// <summary>Compares a tree with a sorted dictionary, and checks when its pages are reused.</summary>
public sealed class PageTreeTests
{
    private readonly PagePool _pool = new();
    private readonly SortedDictionary<string, string> _model = new(StringComparer.Ordinal);
    private readonly PageTree _tree;
    private Epoch _published;

    public PageTreeTests() => (_tree, _published) = (new PageTree(_pool), new Epoch(_pool));

    [Theory]
    [InlineData(1, "short")]
    [InlineData(2, "parts")]
    [InlineData(3, "nested")]
    [InlineData(4, "limit")]
    [InlineData(5, "folders")]
    [InlineData(6, "wide")]
    [InlineData(7, "long")]
    [InlineData(8, "mixed")]
    public void Epochs_with_readers_stay_intact_while_the_tree_grows_and_shrinks(int seed, string shape)
    {
        var random = new Random(seed);
        var held = new List<(Epoch Epoch, Subtree Root, KeyValuePair<string, string>[] Entries)>();
        _pool.Waiting = FinishAnyReader;
        for (int i = 0; i < 12_000; i++)
            Change(Next(random, shape), removes: random.Next(5) == 0);
        foreach (string key in _model.Keys.OrderBy(_ => seed % 3 == 0 ? 0 : random.Next()).ToArray())
            Change(key, removes: true);
        Assert.Equal((Page.Bytes, _pool[_tree.Root.Page].UsedBytes), (_pool.UsedBytes, _pool.ContentBytes));

        void Change(string key, bool removes)
        {
            string value = new((char)random.Next(256), random.Next(random.Next(4) == 0 ? 256 : 30));
            Assert.Equal(_model.GetValueOrDefault(key), _tree.TryGet(Bytes(key), out var old) ? Text(old) : null);
            if (removes)
                Assert.Equal(_model.Remove(key), _tree.Remove(Bytes(key)));
            else
                Assert.Equal(!_model.ContainsKey(key), _tree.Set(Bytes(key), Bytes(_model[key] = value)));
            if (random.Next(5) == 0)
                Publish();
            if (random.Next(1000) == 0)
            {
                Publish().Enter();
                held.Add((_published, _tree.Root, [.. _model]));
            }
            if (held.Count == 4)
                FinishAnyReader();
        }

        void FinishAnyReader()
        {
            var reader = held[random.Next(held.Count)];
            Assert.True(reader.Entries.SequenceEqual(Entries(reader.Epoch, reader.Root)));
            AssertTotals(reader.Epoch, reader.Root);
            reader.Epoch.Leave();
            held.Remove(reader);
        }
    }

    [Fact]
    public void A_page_is_poisoned_after_its_last_reader_has_left_and_is_then_rejected()
    {
        _tree.Set("a"u8, "1"u8);
        (Epoch epoch, Subtree root) = (Publish(), _tree.Root);
        epoch.Enter();
        _tree.Set("a"u8, "2"u8);
        Publish();
        Assert.Equal([new("a", "1")], Entries(epoch, root));

        epoch.Leave();
        Publish();
        Assert.False(_pool.Slabs[root.Page].ContainsAnyExcept(SlabAllocator.Poison));
        Assert.Throws<InvariantException>(() => Entries(epoch, root));
        _tree.Set("a"u8, "3"u8);
        Assert.Equal(root.Page, _tree.Root.Page);
        Assert.Throws<InvariantException>(() => Entries(epoch, root));
    }

    [Fact]
    public void A_poisoned_header_suffices_to_reject_a_page()
    {
        _tree.Set("a"u8, "1"u8);
        (Epoch epoch, Subtree root) = (Publish(), _tree.Root);
        _pool.Slabs[root.Page][..Page.HeaderBytes].Fill(SlabAllocator.Poison);
        Assert.Throws<InvariantException>(() => Entries(epoch, root));
        Assert.Throws<ArgumentOutOfRangeException>(() => _pool[root.Page].Value(0).Length);
    }

    [Fact]
    public void A_stalled_reader_retains_only_the_pages_of_its_own_epoch()
    {
        long bytes = _pool.Slabs.Bytes;
        Publish().Enter();
        for (int i = 0; i < 10_000; i++)
        {
            _tree.Set("a"u8, BitConverter.GetBytes(i));
            Publish();
        }
        Assert.Equal(bytes, _pool.Slabs.Bytes);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(99_999)]
    [InlineData(61_803)]
    [InlineData(10_001)]
    public void Pages_are_well_filled_in_any_order_of_insertion_and_removal(long stride)
    {
        const int Keys = 100_000;
        for (long i = 0; i < Keys; i++)
            _tree.Set(Bytes($"/registry/pods/{i * stride % Keys:d5}"), new byte[20]);
        Assert.InRange((double)_pool.ContentBytes / _pool.UsedBytes, 2.0 / 3, 1);
        for (long i = 0; i < Keys; i += 2)
            _tree.Remove(Bytes($"/registry/pods/{i * stride % Keys:d5}"));
        Assert.InRange((double)_pool.ContentBytes / _pool.UsedBytes, 0.55, 1);
    }

    [Theory]
    [InlineData(1, 8)]
    [InlineData(2, 100)]
    [InlineData(3, Page.KeyBytesMax + 10)]
    public void Packed_appends_keep_the_entries_and_totals_of_every_epoch(int seed, int keyLength)
    {
        var random = new Random(seed);
        var held = new List<(Epoch Epoch, Subtree Root, KeyValuePair<string, string>[] Entries)>();
        _tree.PacksAppends = true;
        for (int i = 1; i <= 30_000; i++)
        {
            int number = random.Next(10) switch { 0 => random.Next(i), 1 or 2 => i - 1, _ => i };
            string key = $"{number}".PadLeft(keyLength, '0'), value = new((char)random.Next(4), random.Next(120));
            if (random.Next(8) == 0)
                Assert.Equal(_model.Remove(key), _tree.Remove(Bytes(key)));
            else
                Assert.Equal(!_model.ContainsKey(key), _tree.Set(Bytes(key), Bytes(_model[key] = value)));
            if (i % 5 == 0)
                Publish();
            if (i % 6000 != 0)
                continue;
            _published.Enter();
            held.Add((_published, _tree.Root, [.. _model]));
        }
        Assert.All(held, reader => Assert.True(reader.Entries.SequenceEqual(Entries(reader.Epoch, reader.Root))));
        Assert.All(held, reader => AssertTotals(reader.Epoch, reader.Root));
        Assert.All(_model.Keys.OrderBy(_ => random.Next()), key => Assert.True(_tree.Remove(Bytes(key))));
        Assert.Equal(Page.Bytes, _pool.UsedBytes);
    }

    [Fact]
    public void Packed_appends_fill_their_leaves_until_each_gets_an_insertion()
    {
        _tree.PacksAppends = true;
        for (int i = 0; i < 100_000; i++)
            _tree.Set([(byte)(i >> 16), (byte)(i >> 8), (byte)i], new byte[40]);
        Assert.InRange((double)_pool.ContentBytes / _pool.UsedBytes, 0.95, 1);
        for (int i = 0; i < 100_000; i += 80)
            _tree.Set([(byte)(i >> 16), (byte)(i >> 8), (byte)i, 1], new byte[40]);
        Assert.InRange((double)_pool.ContentBytes / _pool.UsedBytes, 2.0 / 3, 1);
    }

    [Fact]
    public void A_search_near_any_slot_finds_the_lower_bound()
    {
        string[] probes = ["", "a", "p", "p/", "p/0", "p/1", "p/10", "p/2", "p/3", "p/4", "p/5", "p/6", "q"];
        Page page = _pool[_pool.AddPage()];
        page.Initialize(isLeaf: true, "p/"u8);
        foreach (string added in (string[])["p/5", "p/3", "p/10", "p/1", "p/"])
        {
            for (int slot = 0; slot <= page.Count; slot++)
            {
                foreach (byte[] key in probes.Select(Bytes))
                {
                    int near = page.LowerBoundNear(slot, key, out bool found);
                    Assert.Equal((page.LowerBound(key, out bool isEqual), isEqual), (near, found));
                }
            }
            Assert.True(page.TryInsert(0, Bytes(added), Page.ShortKey, []));
        }
    }

    private Epoch Publish()
    {
        _pool.EndEpoch(Interlocked.Exchange(ref _published, new Epoch(_pool)));
        return _published;
    }

    private static List<KeyValuePair<string, string>> Entries(Epoch epoch, Subtree root)
    {
        var entries = new List<KeyValuePair<string, string>>();
        var cursor = default(TreeCursor);
        for (cursor.Seek(epoch, root.Page, []); cursor.MoveToEntry(); cursor.Slot++)
            entries.Add(new(Text(cursor.Leaf.KeyToArray(cursor.Slot)), Text(cursor.Leaf.Value(cursor.Slot))));
        return entries;
    }

    private static Subtree AssertTotals(Epoch epoch, Subtree subtree)
    {
        Page page = epoch[subtree.Page];
        var sum = default(Subtree);
        for (int slot = 0; slot < page.Count; slot++)
        {
            if (page.IsLeaf)
                sum.Count(page.Value(slot), +1);
            else
                sum.Add(AssertTotals(epoch, page.Child(slot)));
        }
        Assert.Equal((sum.Live, sum.Prunable), (subtree.Live, subtree.Prunable));
        return sum;
    }
}
