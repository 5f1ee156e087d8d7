using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Tests.Support;

namespace EtcdNet.StateMachine.Tests.Mvcc;

/// <summary>Tests that a compacted index behaves like an index that never contained the pruned changes.</summary>
public sealed class PrunedHistoryTests
{
    private static readonly string[] s_keys = ["a", "b", "c"];
    private readonly Machine _machine = new(new InMemoryBackend(dropReleased: true));
    private readonly Dictionary<Revision, byte[]> _written = [];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_pruned_index_is_like_one_that_is_made_of_the_records(int seed)
    {
        var random = new Random(seed);
        for (int round = 0; round < 150; round++)
        {
            for (int i = random.Next(6); i >= 0; i--)
                Change(random);
            _machine.Backend.Scan((revision, _, bytes) => _written[revision] = bytes.ToArray());
            long oldest = Math.Max(1, _machine.Store.View.CompactRevision + 1);
            if (_machine.Compact(random.NextInt64(oldest, _machine.Store.CurrentRevision + 1), physically: false) is not null)
                continue;
            // The keys change while the compactor is between two of their records.
            while (_machine.State.Compactor.Step(random.Next(1, 4)))
            {
                if (random.Next(3) == 0)
                    Change(random);
            }
            _machine.Backend.Scan((revision, _, bytes) => _written[revision] = bytes.ToArray());
            _machine.Backend.MoveAll(_machine.Store);
            CompareWithRecords();
        }
    }

    private void Change(Random random)
    {
        string key = random.GetItems(s_keys, 1)[0];
        switch (random.Next(4))
        {
            case 0:
                _machine.Delete(key);
                break;
            case 1:
                _machine.Txn(Op.Txn(then: [Op.Put(key, "x"), Op.Delete(key, "\0"), Op.Put("d", "y")]));
                break;
            default:
                _machine.Put(key, $"{random.Next()}");
                break;
        }
    }

    private void CompareWithRecords()
    {
        var fresh = new Machine(_machine.Backend, _machine.State.Capture());
        var stored = new HashSet<Revision>();
        _machine.Backend.Scan((revision, _, _) => stored.Add(revision));
        Assert.All(_written, written =>
            Assert.Equal(stored.Contains(written.Key), _machine.Store.IsLive(written.Key, written.Value)));
        Assert.Equal(fresh.State.HashKv(0), _machine.State.HashKv(0));
        ReadView view = _machine.Store.View;
        for (long revision = Math.Max(1, view.CompactRevision); revision <= view.CurrentRevision; revision++)
            Assert.Equal(fresh.Show("\0", "\0", revision), _machine.Show("\0", "\0", revision));
        Assert.Equal(Events(fresh.Store, view), Events(_machine.Store, view));
    }

    private static List<string> Events(MvccStore store, ReadView view)
    {
        var events = new List<StoreEvent>();
        using IHistoryCursor cursor = store.Open(Machine.Bytes("\0").Memory, Machine.Bytes("\0").Memory, Math.Max(1, view.CompactRevision), view.CurrentRevision);
        while (cursor.ReadNext(events, 100) < view.CurrentRevision)
        {
        }
        return [.. events.Select(static change => $"{change.Revision} {change.Type} {change.KeyValue} {change.Previous}")];
    }
}
