using System.Text;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Tests.Mvcc.Index;

/// <summary>Compares the index with a sorted dictionary, and checks that published roots never change.</summary>
public sealed class KeyIndexTests
{
    private static readonly VersionTable s_versions = new();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Counts_and_walks_are_right_at_every_revision(int seed)
    {
        Console.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var index = new KeyIndex();
        var model = new SortedDictionary<string, List<(long Revision, bool Live)>>(StringComparer.Ordinal);
        var published = new List<(IndexNode Root, long Revision, int Keys)>();
        for (long revision = 1; revision <= 6000; revision++)
        {
            Change(random, index, model, revision);
            if (random.Next(5) == 0)
            {
                published.Add((index.Root, revision, model.Count));
                index.Seal();
            }
            if (random.Next(20) == 0)
                Compare(random, index.Root, model, revision);
        }
        foreach ((IndexNode root, long revision, int keys) in published.Where(_ => random.Next(20) == 0))
        {
            var all = new Walker();
            IndexReader.Visit(root, KeyRange.All, ref all);
            Assert.Equal(keys, all.Keys.Count);
            Assert.Equal(IndexReader.Count(root, KeyRange.All, revision), all.Items.Count(item => item.IsLiveAt(revision)));
        }
    }

    [Fact]
    public void Dead_keys_go_until_nothing_is_left()
    {
        var index = new KeyIndex();
        for (int i = 0; i < 5000; i++)
            index.Insert(New($"{i:d5}", i + 1), i + 1);
        var random = new Random(4);
        int[] order = [.. Enumerable.Range(0, 5000)];
        random.Shuffle(order);
        for (int i = 0; i < order.Length; i++)
        {
            byte[] key = Encoding.ASCII.GetBytes($"{order[i]:d5}");
            KeyHistory item = index.Find(key)!;
            item.Append(new KeyVersion(5001 + i, 0, 0, 0, false));
            index.ChangeLiveness(key, -1, 5001 + i);
            index.Remove(key);
            Assert.Null(index.Find(key));
            if (i % 500 == 0)
            {
                index.Seal();
                var walker = new Walker();
                IndexReader.Visit(index.Root, KeyRange.All, ref walker);
                Assert.Equal(order[(i + 1)..].Order().Select(n => $"{n:d5}"), walker.Keys);
                Assert.Equal(4999 - i, index.Root.Live);
            }
        }
        Assert.Equal(0, index.Root.Count);
    }

    [Theory]
    [InlineData(5)]
    [InlineData(6)]
    public void Keys_are_sorted_by_bytes(int seed)
    {
        var random = new Random(seed);
        string[] parts = ["", "a", "/registry/pods/", "\0", "\0\0\0\0\0\0\0\0\0", "\u00ff\u00ff", "xxxxxxxxyyyyyyyyzzzzzzzz"];
        var keys = new HashSet<string>();
        while (keys.Count < 3000)
            keys.Add("p" + string.Concat(Enumerable.Range(0, random.Next(6)).Select(_ => parts[random.Next(parts.Length)])) + (char)random.Next(256));
        KeyHistory[] items = [.. keys.Select(key => New(key, 1))];
        KeySort.Sort(items);
        Assert.Equal(keys.Order(StringComparer.Ordinal), items.Select(item => Encoding.Latin1.GetString(item.Key)));
    }

    /// <summary>
    /// Inner nodes store a common prefix of up to 64 bytes and the next four bytes of each key. Leaves store one hash
    /// byte.
    /// </summary>
    [Theory]
    [InlineData(7, 0)]
    [InlineData(8, 0)]
    [InlineData(9, 63)]
    [InlineData(10, 200)]
    public void Keys_that_differ_late_or_only_in_length_are_told_apart(int seed, int commonBytes)
    {
        var random = new Random(seed);
        string[] parts = ["a", "/registry/pods/", "\0", "\0\0\0\0\0", "\u00ff", "\u00ff\u00ff\u00ff\u00ff"];
        var index = new KeyIndex();
        var model = new SortedSet<string>(StringComparer.Ordinal);
        string AnyKey() => new string('p', commonBytes) + string.Concat(random.GetItems(parts, random.Next(1, 9)));
        for (long revision = 1; revision <= 40_000; revision++)
        {
            string key = AnyKey();
            Assert.Equal(model.Contains(key), index.Find(Encoding.Latin1.GetBytes(key)) is not null);
            if (model.Add(key))
                index.Insert(New(key, revision), revision);
        }

        foreach (string key in model.OrderBy(_ => random.Next()).ToArray())
        {
            byte[] bytes = Encoding.Latin1.GetBytes(key);
            index.Find(bytes)!.Append(new KeyVersion(50_000, 0, 0, 0, false));
            index.ChangeLiveness(bytes, -1, 50_000);
            index.Remove(bytes);
            model.Remove(key);
            if (random.Next(50) > 0)
                continue;
            index.Seal();
            string from = AnyKey();
            long count = IndexReader.Count(index.Root, KeyRange.Of(Encoding.Latin1.GetBytes(from), new byte[1]), 50_000);
            Assert.Equal(model.Count(other => string.CompareOrdinal(other, from) >= 0), count);
        }
    }

    [Fact]
    public void A_removed_key_does_not_show_the_versions_of_the_key_that_has_its_slot()
    {
        var table = new VersionTable();
        var removed = new KeyHistory([1], new KeyVersion(2, 0, 2, 1, false), table);
        removed.Append(new KeyVersion(3, 0, 0, 0, false));
        removed.Remove();
        var next = new KeyHistory([2], new KeyVersion(4, 0, 4, 1, false), table);
        next.Append(new KeyVersion(5, 0, 4, 2, false));
        Assert.NotNull(table[0]);
        Assert.True(next.IsLiveAt(5));
        Assert.False(removed.IsLiveAt(5) || removed.TryGet(5, out _));
    }

    [Theory]
    [InlineData(16_382, 16_382)]
    [InlineData(16_383, 0)]
    [InlineData(16_384, 0)]
    public void No_size_of_a_record_is_taken_for_a_slot(int size, int known)
    {
        var first = new KeyVersion(2, 0, 2, 1, false, size);
        Assert.Equal(first with { Size = known }, new KeyHistory([1], first, s_versions).Last);
    }

    private static void Change(
        Random random, KeyIndex index, SortedDictionary<string, List<(long Revision, bool Live)>> model, long revision)
    {
        string key = $"{random.Next(1500):d4}";
        byte[] bytes = Encoding.ASCII.GetBytes(key);
        if (!model.TryGetValue(key, out List<(long Revision, bool Live)>? life))
        {
            model[key] = [(revision, true)];
            index.Insert(New(key, revision), revision);
            return;
        }
        KeyHistory item = index.Find(bytes)!;
        bool lives = life[^1].Live;
        if (!lives && random.Next(3) == 0)
        {
            // Simulate compaction. The key's old revisions can no longer be read, so the model drops it too.
            model.Remove(key);
            index.Remove(bytes);
            return;
        }
        KeyVersion version = lives && random.Next(2) == 0
            ? new KeyVersion(revision, 0, 0, 0, false)
            : new KeyVersion(revision, 0, lives ? item.Last.Create : revision, lives ? item.Last.Version + 1 : 1, false);
        item.Append(version);
        life.Add((revision, !version.IsTombstone));
        if (lives == version.IsTombstone)
            index.ChangeLiveness(bytes, lives ? -1 : +1, revision);
    }

    private static void Compare(
        Random random, IndexNode root, SortedDictionary<string, List<(long Revision, bool Live)>> model, long newest)
    {
        string from = $"{random.Next(1500):d4}";
        string to = $"{random.Next(1500):d4}";
        bool open = random.Next(4) == 0;
        KeyRange range = KeyRange.Of(Encoding.ASCII.GetBytes(from), open ? new byte[1] : Encoding.ASCII.GetBytes(to));
        string[] inside = [.. model.Keys.Where(key => string.CompareOrdinal(key, from) >= 0 && (open || string.CompareOrdinal(key, to) < 0))];
        var walker = new Walker();
        IndexReader.Visit(root, range, ref walker);
        Assert.Equal(inside, walker.Keys);
        foreach (long revision in new[] { newest, newest - random.Next((int)newest), newest - Math.Min(newest, random.Next(20)) })
        {
            int expected = inside.Count(key => model[key].FindLast(change => change.Revision <= revision) is { Revision: > 0, Live: true });
            Assert.Equal(expected, IndexReader.Count(root, range, revision));
        }
    }

    [Theory]
    [InlineData('a')]
    [InlineData('\0')]
    public void Keys_that_are_prefixes_of_each_other_are_sorted_by_length(char letter)
    {
        KeyHistory[] expected = [.. Enumerable.Range(1, 3000).Select(length => New(new string(letter, length), 1))];
        KeyHistory[] keys = [.. Enumerable.Reverse(expected)];
        KeySort.Sort(keys);
        Assert.Equal(expected, keys);
    }

    internal static KeyHistory New(string key, long revision) =>
        new(Encoding.Latin1.GetBytes(key), new KeyVersion(revision, 0, revision, 1, false), s_versions);

    private readonly struct Walker() : IKeyVisitor
    {
        public List<KeyHistory> Items { get; } = [];

        public List<string> Keys => Items.ConvertAll(item => Encoding.Latin1.GetString(item.Key));

        public bool Visit(KeyHistory item)
        {
            Items.Add(item);
            return true;
        }
    }
}
