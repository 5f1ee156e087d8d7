using System.Collections.Concurrent;
using EtcdNet.Client;
using EtcdNet.Testing.Load;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>Takes locks, makes guarded writes, and checks that holders never overlap. Thread-safe.</summary>
internal sealed class LockHolders(Writers writers, Action<Situation> saw)
{
    private const string Prefix = "lock/";

    private readonly ConcurrentQueue<Holder> _holders = new();
    private readonly ConcurrentDictionary<string, Holder> _byValue = new();

    public int Count => _holders.Count;

    /// <summary>Opens sessions until one of them gets the lock.</summary>
    public async Task<Holder> AcquireAsync(EtcdClient client, string name, TimeSpan ttl, CancellationToken stop)
    {
        while (true)
        {
            Session? session = null;
            try
            {
                session = await client.OpenSessionAsync(ttl, stop);
                var holder = new Holder(Prefix + name, session, await session.LockAsync(Prefix + name, stop));
                session = null;
                _holders.Enqueue(holder);
                return holder;
            }
            catch (EtcdClientException)
            {
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(100), stop);
            }
            finally
            {
                await (session?.DisposeAsync() ?? ValueTask.CompletedTask);
            }
        }
    }

    /// <summary>Checks that only the newest holder of a lock can still believe that it has the lock.</summary>
    public void CheckNotice(Holder holder)
    {
        Holder[] all = [.. _holders.Where(other => other.Name == holder.Name)];
        long newest = all.Max(static other => other.Token);
        foreach (Holder former in all.Where(other => other.Token < newest))
            Assert.True(former.HasEnded, $"{former} was not told of its loss before the token {newest} got the lock");
    }

    /// <summary>Makes a guarded write. Returns the failure, or null if it was acknowledged.</summary>
    public async Task<Exception?> WriteAsync(Holder holder, CancellationToken stop)
    {
        Exception? error = await writers.WriteAsync(value =>
        {
            _byValue[value] = holder;
            return holder.Ownership.PutAsync(Writers.Prefix + "guarded", value, stop);
        });
        if (error is null)
            saw(Situation.GuardedWrite);
        return error;
    }

    /// <summary>Writes like a program without <see cref="Ownership.Lost"/>, until a write reports the loss.</summary>
    public async Task WriteUntilLostAsync(Holder holder, TimeSpan pause, CancellationToken stop)
    {
        while (await WriteAsync(holder, stop) is not OwnershipLostException)
            await SimulatedDelay.PassAsync(pause, stop);
        saw(Situation.GuardedWriteOfFormerHolder);
    }

    /// <summary>Takes turns with other clients until it is stopped.</summary>
    public async Task ContendAsync(EtcdClient client, bool checksNotice, Random random, CancellationToken stop)
    {
        while (true)
        {
            await using Holder holder = await AcquireAsync(client, "shared", FaultRun.ShortTtl, stop);
            if (checksNotice)
                CheckNotice(holder);
            for (int writes = random.Next(1, 6); writes > 0 && await WriteAsync(holder, stop) is null; writes--)
                await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(random.Next(100)), stop);
        }
    }

    /// <summary>Checks that each guarded write was applied while its holder had the oldest key of the lock.</summary>
    public void Check(StoreHistory history)
    {
        Dictionary<string, Entry> candidates = [];
        foreach (Change change in history.Changes)
        {
            string key = change.Entry.Key.ToString();
            if (change.Kind == ChangeKind.Delete)
            {
                candidates.Remove(key);
            }
            else if (key.StartsWith(Prefix, StringComparison.Ordinal))
            {
                candidates[key] = change.Entry;
            }
            else if (_byValue.TryGetValue(change.Entry.Value.ToString(), out Holder? holder))
            {
                Entry? oldest = candidates
                    .Where(pair => pair.Key.StartsWith($"{holder.Name}/", StringComparison.Ordinal))
                    .Select(static pair => pair.Value).MinBy(static entry => entry.CreateRevision);
                Assert.True(
                    (oldest?.Lease, oldest?.CreateRevision) == (holder.Lease, holder.Token),
                    $"{holder} wrote at revision {change.Revision}, when the lock belonged to [{oldest}]");
            }
        }
    }

    /// <summary>A lock with its own session.</summary>
    internal sealed class Holder(string name, Session session, Ownership ownership) : IAsyncDisposable
    {
        private readonly CancellationToken _lost = ownership.Lost;
        private volatile bool _isReleased;

        public string Name => name;

        public Ownership Ownership => ownership;

        public long Lease { get; } = session.LeaseId;

        public long Token { get; } = ownership.FencingToken;

        /// <summary>Whether the holder knows that it must no longer act.</summary>
        public bool HasEnded => _isReleased || _lost.IsCancellationRequested;

        public async ValueTask DisposeAsync()
        {
            _isReleased = true;
            await ownership.DisposeAsync();
            await session.DisposeAsync();
        }

        public override string ToString() => $"the holder of {name} with the token {Token}";
    }
}
