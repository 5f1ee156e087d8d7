using System.Buffers;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;
using EtcdNet.StateMachine.Usage;
using EtcdNet.Testing;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;
using Target = EtcdNet.Protocol.Etcdserverpb.Compare.Types.CompareTarget;

namespace EtcdNet.StateMachine.Tests;

/// <summary>
/// Runs each operation on a store and on one of ten times the size, and counts the accesses to index pages and the
/// records read. The work must not grow faster than n log n.
/// </summary>
public sealed partial class GrowthTests(ITestOutputHelper output)
{
    // From this size on, a sorted range takes its largest number of scans.
    private const int SmallKeys = 9000;
    private const int PageKeys = 100;
    private const int Lease = 7;

    // The logarithm is the height of the trees, which can grow from two levels to three. Larger numbers also
    // take more bytes, which changes the entries per page by a few percent.
    private const double GrowthMax = 10 * 1.5 * 1.05;

    // A lock's search looks at the children of each inner page at the two ends of its queue. The third level of the
    // tree turns one such page into three, which are also fuller. A scan of the queue would grow 100 times.
    private const double LockGrowthMax = 10 * 4;
    private const string ForLock = "for a lock";

    public static TheoryData<string> WriteOrders => [.. Soak.Rows(["random", "descending"], "ascending")];

    [Theory]
    [MemberData(nameof(WriteOrders))]
    public void Work_grows_no_faster_than_n_log_n(string writeOrder)
    {
        Dictionary<string, long> small = new Run(SmallKeys, writeOrder).Measure();
        Dictionary<string, long> large = new Run(10 * SmallKeys, writeOrder).Measure();
        foreach ((string operation, long work) in small)
            output.WriteLine($"{operation}: {work} to {large[operation]}, {(double)large[operation] / work:F1} times");
        Assert.All(small, row => Assert.InRange(large[row.Key], 1, GrowthMaxOf(row.Key) * row.Value));

        static double GrowthMaxOf(string operation) =>
            operation.EndsWith(ForLock, StringComparison.Ordinal) ? LockGrowthMax : GrowthMax;
    }

    private sealed class Run(int keys, string writeOrder) : IImageWriter
    {
        private readonly Machine _machine = new();
        private readonly Dictionary<string, long> _work = [];
        private readonly Random _random = new(1);

        private MvccStore Store => _machine.Store;

        public Dictionary<string, long> Measure()
        {
            _machine.Grant(Lease);
            Count("create", PutAll);
            long old = Store.CurrentRevision;
            Count("delete", () => Assert.Equal(keys, _machine.Delete("k", "l", prev: true).Deleted));
            Read("before a deletion", old - 1, keys - 1);
            Count("create again", PutAll);
            Count("update", PutAll);
            Read("at an old revision", old, keys);
            Read("at the current revision", Store.CurrentRevision, keys);
            Count("watch a deletion", () => Assert.Equal(keys, Watch(old + 1, old + 1, bytes: 2000)));
            Count("watch everything", () => Assert.Equal(
                4 * keys, Watch(1, Store.CurrentRevision, Store.CursorBytesWanted)));
            Inspect();
            Maintain(old);
            Lock();
            return _work;
        }

        void IImageWriter.Write(ReadOnlySpan<byte> block) => Assert.False(block.IsEmpty);

        private static string Key(int number) => $"k{number / 10:d5}/{number % 10}";

        private static void Repeat(Func<bool> step)
        {
            while (step())
            {
            }
        }

        private void Read(string when, long revision, int expected)
        {
            Count($"list in pages {when}", () => List(revision, expected));
            Count($"get each key {when}", () => Assert.Equal(
                expected, Enumerable.Range(0, keys).Sum(i => _machine.Range(Key(i), "", revision).Count)));
            Range("range", static _ => { });
            Range("count", static request => (request.CountOnly, request.RangeEnd) = (true, Machine.Bytes("m")));
            Range("keys", static request => request.KeysOnly = true);
            Range("filter", static request => request.MinModRevision = 3);
            foreach (SortTarget target in Enum.GetValues<SortTarget>())
                Range($"sort by {target}", sort => (sort.SortTarget, sort.SortOrder) = (target, SortOrder.Descend));
            Count($"stream {when}", () =>
            {
                using PinnedRange range = Store.OpenRange(Op.Get("k", "l", revision).RequestRange);
                Repeat(() => range.MeasureNext(PageKeys) > 0);
                range.Rewind();
                Repeat(() => range.ReadNext(new ArrayBufferWriter<byte>(), PageKeys, int.MaxValue) > 0);
            });
            Count($"transaction {when}", () => _machine.State.Txns.Read(Op.Txn(then: [Op.Get("k", "l", revision)])));
            Count($"hash {when}", () => Store.Hash(revision));

            void Range(string name, Action<RangeRequest> with) =>
                Count($"{name} {when}", () => Assert.Equal(expected, _machine.Range("k", "l", revision, with).Count));
        }

        private void Inspect()
        {
            KeySelection all = KeySelection.Of(default, _machine.State.Auth.View, default);
            TxnRequest txn = Op.Txn(when:
                [Op.When("k", Target.Value, "=", value: "v", end: "l"), Op.When("k", Target.Mod, ">", end: "l")]);
            Count("compare", () => Assert.True(_machine.State.Txns.Read(txn).Succeeded));
            TxnRequest failing = Op.Txn(when: [Op.When("k", Target.Value, "!=", value: "v", end: "l")]);
            Count("fail comparisons at the first key", () =>
            {
                for (int i = 0; i < keys / PageKeys; i++)
                {
                    Assert.Equal(1 << 20, TxnSizes.OfComparedRecord(failing, Store.View, assumedBytes: 1 << 20));
                    Assert.False(_machine.State.Txns.Read(failing).Succeeded);
                }
            });
            Count("usage", () => UsageScan.Run(Store, all, new UsageRequest(), default));
            Count("prefix usage", () => PrefixUsage.Start(Store, new PrefixSet([[]]), static () => { }).Count(default));
            Count("search", () => Assert.Equal(keys, KeySearch.Run(Store, all, new SearchRequest(), default).Total));
            Count("versions", () => KeyBrowser.History(Store, new KeyHistoryRequest { Key = Machine.Bytes(Key(0)) }));
            var request = new BrowseRequest { AfterIsFolder = true };
            Count("browse", () => Repeat(() =>
            {
                BrowseResponse page = KeyBrowser.Browse(Store, all, request);
                request.After = page.Entries[^1].Name;
                return page.More;
            }));
        }

        private void Maintain(long old)
        {
            Count("back up", () =>
            {
                using PinnedState state = _machine.State.Pin();
                Repeat(() => state.History.TryReadNext(out _, out _));
            });
            Count("save the index", () =>
            {
                using IndexImage image = Store.CaptureIndex()!;
                image.WriteTo(this);
            });
            Count("collect", () => _machine.Backend.MoveAll(Store));
            Count("compact an old revision", () => Assert.Null(_machine.Compact(old + 2)));
            Count("restart", () => Assert.Equal(
                keys, new Machine(_machine.Backend, _machine.Restartable()).Store.LiveKeys));
            Count("list a lease", () => Assert.Equal(keys, _machine.State.Leases.EnumerateKeys(Lease).Count()));
            Count("revoke", () => _machine.Revoke(Lease));
            long revoked = Store.CurrentRevision;
            Count("watch a revocation", () => Assert.Equal(keys, Watch(revoked, revoked, bytes: 2000)));
            Count("compact and shrink", () =>
            {
                Assert.Null(_machine.Compact(_machine.Put("z").Header.Revision));
                Repeat(Store.ShrinkIndex);
            });
        }

        // These are the requests of the Lock and Election services, and of etcd's concurrency package.
        private void Lock()
        {
            int[] waiters = Order();
            long start = Store.CurrentRevision;
            RequestOp oldest = Op.Get("k", "l");
            (oldest.RequestRange.SortTarget, oldest.RequestRange.Limit) = (SortTarget.Create, 1);
            int measured = keys / PageKeys;
            _machine.State.BeginBatch();
            Array.ForEach(waiters[..^measured], number => _machine.Put(Key(number)));
            _machine.State.EndBatch();
            Assert.Null(Predecessor(0));
            Count($"queue {ForLock}", () =>
            {
                for (int i = keys - measured; i < keys; i++)
                {
                    TxnRequest join = Op.Txn(then: [Op.Put(Key(waiters[i])), oldest]);
                    Assert.NotNull(TxnSizes.Of(join, Store.View).SmallBytes);
                    Assert.Equal(start + 1, _machine.Txn(join).Responses[1].ResponseRange.Kvs[0].CreateRevision);
                    Assert.Equal(start + i, Predecessor(i));
                }
            });
            Count($"take turns {ForLock}", () =>
            {
                for (int i = 1; i <= measured; i++)
                {
                    _machine.Delete(Key(waiters[i - 1]));
                    Assert.Null(Predecessor(i));
                }
            });

            long? Predecessor(int position) => Store.Range(new RangeRequest(oldest.RequestRange)
            {
                SortOrder = SortOrder.Descend, MaxCreateRevision = start + position,
            }).Kvs.SingleOrDefault()?.CreateRevision;
        }

        private int[] Order()
        {
            int[] order = [.. Enumerable.Range(0, keys)];
            if (writeOrder == "descending")
                Array.Reverse(order);
            else if (writeOrder == "random")
                _random.Shuffle(order);
            return order;
        }

        private void PutAll()
        {
            _machine.State.BeginBatch();
            Array.ForEach(Order(), number => _machine.Put(Key(number), "v", Lease));
            _machine.State.EndBatch();
        }

        private void List(long revision, int left)
        {
            for (string start = "k"; left > 0; left -= PageKeys)
            {
                RangeResponse page = _machine.Range(start, "l", revision, static request => request.Limit = PageKeys);
                Assert.Equal(left, page.Count);
                start = page.Kvs[^1].Key.ToStringUtf8() + '\0';
            }
        }

        private int Watch(long from, long to, long bytes)
        {
            using IHistoryCursor cursor = Store.Open("k"u8.ToArray(), "l"u8.ToArray(), from, to, bytes);
            var events = new List<StoreEvent>();
            Repeat(() => cursor.ReadNext(events, 1, canSplit: true) < to);
            Assert.InRange(cursor.Bytes, 1, bytes);
            return events.Count;
        }

        private void Count(string operation, Action run)
        {
            long before = _machine.Backend.Reads + PageAccesses.OnThisThread;
            run();
            _work.Add(operation, _machine.Backend.Reads + PageAccesses.OnThisThread - before);
        }
    }
}
