using EtcdNet.Client;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>Records the states from <see cref="EtcdClient.FollowAsync"/>, and compares each with the history.</summary>
internal sealed class Follower(string name, EtcdClient client)
{
    private readonly List<PrefixState> _states = [];
    private volatile PrefixState? _latest;

    /// <summary>The last state. Any thread can read this.</summary>
    public PrefixState? Latest => _latest;

    public async Task RunAsync(CancellationToken stop)
    {
        await foreach (PrefixState state in client.FollowAsync(Writers.Prefix, stop))
            _states.Add(_latest = state);
        Assert.Fail($"{name} ended without an exception");
    }

    /// <summary>Checks all states, which later ones must not have changed. It must have stopped.</summary>
    public void Check(StoreHistory history)
    {
        var changes = new Queue<Change>(history.Under(Writers.Prefix));
        var expected = new SortedDictionary<string, Entry>(StringComparer.Ordinal);
        long previous = 0;
        foreach (PrefixState state in _states)
        {
            Assert.True(state.Revision >= previous, $"{name} went back from revision {previous} to {state.Revision}");
            previous = state.Revision;
            while (changes.TryPeek(out Change? change) && change.Revision <= state.Revision)
            {
                if (changes.Dequeue().Kind == ChangeKind.Put)
                    expected[change.Entry.Key.ToString()] = change.Entry;
                else
                    expected.Remove(change.Entry.Key.ToString());
            }

            if (!expected.Values.SequenceEqual(state.Values))
            {
                Assert.Fail($"{name}, at revision {state.Revision}: lacks [{Except(expected.Values, state.Values)}] "
                    + $"and has [{Except(state.Values, expected.Values)}]");
            }
        }

        static string Except(IEnumerable<Entry> all, IEnumerable<Entry> some) => string.Join(", ", all.Except(some));
    }
}
