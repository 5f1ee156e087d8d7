using EtcdNet.Client;
using EtcdNet.Testing.Load;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>Records the changes of a prefix or a key, and starts another watch after a compaction.</summary>
/// <param name="name">The name in failures.</param>
/// <param name="client">The client.</param>
/// <param name="range">A prefix that ends with a slash, or a key that is not the prefix of another.</param>
/// <param name="saw">Receives the situations.</param>
internal sealed class Watcher(string name, EtcdClient client, string range, Action<Situation> saw)
{
    private readonly List<Watch> _watches = [];
    private long _revision;

    /// <summary>The revision of the last change. Any thread can read this.</summary>
    public long Revision => Volatile.Read(ref _revision);

    public int Changes => _watches.Sum(static watch => watch.Changes.Count);

    /// <summary>Watches from the first revision until it is stopped. Only a compaction may end a watch.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        for (long from = 1; ; from = _watches[^1].CompactRevision + 1)
            await WatchAsync(from, int.MaxValue, stop);
    }

    /// <summary>Starts and ends short watches, which share their stream with the long ones.</summary>
    public async Task SampleAsync(Random random, CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await WatchAsync(0, random.Next(1, 40), stop);
            }
            catch (EtcdClientException) when (_watches[^1].Changes is [])
            {
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(100), stop);
            }
        }
    }

    /// <summary>Checks that each watch delivered a contiguous part of the history. It must have stopped.</summary>
    public void Check(StoreHistory history)
    {
        Change[] all = [.. history.Under(range)];
        foreach (Watch watch in _watches.Where(static watch => watch.From > 0 || watch.Changes.Count > 0))
        {
            long from = watch.From > 0 ? watch.From : watch.Changes[0].Revision;
            int next = all.TakeWhile(change => change.Revision < from).Count();
            foreach (Change change in watch.Changes)
            {
                Change? expected = all.ElementAtOrDefault(next++);
                if (expected != change)
                    Assert.Fail($"{name}, from revision {from}: expected {expected}, but received {change}");
            }

            if (watch.CompactRevision == 0)
                continue;
            long last = watch.Changes is [.., var newest] ? newest.Revision : from - 1;
            Assert.Contains(watch.CompactRevision, history.Compactions);
            Assert.True(last + 1 < watch.CompactRevision, $"{name} was past the compaction at {watch.CompactRevision}");
            Assert.True(all.ElementAtOrDefault(next)?.Revision != last, $"{name} ended within revision {last}");
        }
    }

    private async Task WatchAsync(long from, int count, CancellationToken stop)
    {
        var watch = new Watch(from);
        _watches.Add(watch);
        try
        {
            await foreach (Change change in range.EndsWith('/')
                ? client.WatchAsync(range, from, stop)
                : client.WatchKeyAsync(range, from, stop))
            {
                watch.Changes.Add(change);
                Volatile.Write(ref _revision, change.Revision);
                if (watch.Changes.Count == count)
                    return;
            }

            Assert.Fail($"{name} ended without an exception");
        }
        catch (CompactedException error)
        {
            watch.CompactRevision = error.CompactRevision;
            saw(Situation.WatchCompacted);
        }
    }

    private sealed record Watch(long From)
    {
        public List<Change> Changes { get; } = [];

        public long CompactRevision { get; set; }
    }
}
