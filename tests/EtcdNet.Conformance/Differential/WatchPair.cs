using EtcdNet.Conformance.Semantics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Differential;

/// <summary>
/// Runs the same watchers on both servers. A catch-all watcher determines how many events every other watcher must
/// receive, so the test never waits for an event that will not come.
/// </summary>
internal sealed class WatchPair : IDisposable
{
    private const long Everything = 1000;
    private static readonly ByteString _zero = ByteString.CopyFrom(0);
    private readonly WatchSide _left;
    private readonly WatchSide _right;
    private readonly List<Event> _all = [];
    // Watchers canceled by a compaction. Their IDs stay in use until the client also cancels them.
    private readonly HashSet<long> _ended = [];
    private readonly Dictionary<long, (WatchCreateRequest Request, long From)> _watchers = [];

    /// <summary>Opens the streams. Call <see cref="StartAsync"/> next.</summary>
    internal WatchPair(EtcdClient left, EtcdClient right) => (_left, _right) = (new WatchSide(left, "etcd"), new WatchSide(right, "the tested server"));

    /// <summary>The number of events that were compared.</summary>
    public long Events { get; private set; }

    /// <summary>The number of watchers requested, including rejected ones.</summary>
    public int Created { get; private set; }

    /// <summary>The number of fragmented responses from the tested server.</summary>
    public int Fragments => _right.Fragments;

    /// <summary>The highest start revision of any watcher.</summary>
    public long HighestStart => _watchers.Values.Select(static watcher => watcher.Request.StartRevision).DefaultIfEmpty(0).Max();

    /// <inheritdoc/>
    public void Dispose()
    {
        _left.Dispose();
        _right.Dispose();
    }

    /// <summary>Creates the catch-all watcher, starting after the compacted revision.</summary>
    internal async Task StartAsync(long compacted)
    {
        var create = new WatchCreateRequest { Key = _zero, RangeEnd = _zero, WatchId = Everything, PrevKv = true, StartRevision = compacted + 1 };
        _left.Send(new WatchRequest { CreateRequest = create });
        _right.Send(new WatchRequest { CreateRequest = create });
        await AssertSameAsync();
    }

    /// <summary>Creates or cancels a watcher on both servers.</summary>
    internal async Task SendAsync(WatchRequest request, long revision, long compacted)
    {
        if (request.CancelRequest is { } cancel)
        {
            await CancelAsync(cancel.WatchId, revision);
            return;
        }

        _left.Send(request);
        _right.Send(request);
        // Skip empty requests, and progress requests, whose timing depends on how far the watchers have caught up.
        if (request.CreateRequest is not { } create)
            return;
        Created++;
        WatchResponse answer = await AssertSameAsync();
        if (answer.Canceled)
            return;
        if (create.StartRevision > 0 && create.StartRevision < compacted)
        {
            Assert.True((await AssertSameAsync()).Canceled);
            _ended.Add(answer.WatchId);
        }
        else
        {
            _watchers.Add(answer.WatchId, (create, create.StartRevision == 0 ? revision + 1 : create.StartRevision));
        }
    }

    /// <summary>Waits until every watcher has received all events up to a revision, then compares them.</summary>
    internal async Task CheckAsync(long revision)
    {
        bool IsThere(List<Event> events) => (events.Count > 0 ? events[^1] : _all.Count > 0 ? _all[^1] : null)?.Kv.ModRevision >= revision;
        if (revision > 1)
        {
            await _left.UntilAsync(Everything, IsThere);
            await _right.UntilAsync(Everything, IsThere);
            // A blocked call, such as a campaign, may have written a revision that no response has reported yet.
            await EqualAsync(Everything);
        }

        _all.AddRange(_left.EventsOf(Everything));
        Compare(Everything);
        foreach ((long id, (WatchCreateRequest request, long from)) in _watchers.ToList())
        {
            int count = _all.Count(change => IsFor(request, from, change));
            // If a lease expires meanwhile, both servers send more events than were counted.
            await _left.UntilAsync(id, events => events.Count >= Math.Max(count, _right.EventsOf(id).Count));
            await EqualAsync(id);
            long last = _left.EventsOf(id).Select(static change => change.Kv.ModRevision).LastOrDefault();
            Compare(id);
            _watchers[id] = (request, Math.Max(from, Math.Max(revision, last) + 1));
        }
    }

    // An event that one server sent must also arrive from the other.
    private async Task EqualAsync(long id)
    {
        while (_left.EventsOf(id).Count != _right.EventsOf(id).Count)
        {
            await _right.UntilAsync(id, events => events.Count >= _left.EventsOf(id).Count);
            await _left.UntilAsync(id, events => events.Count >= _right.EventsOf(id).Count);
        }
    }

    /// <summary>
    /// Checks all watchers and waits until they are synced, so that a compaction cannot cancel any of them.
    /// </summary>
    internal async Task SettleAsync(long revision)
    {
        // etcd sends no progress response while the ID of a compacted watcher is in use.
        foreach (long id in _ended.ToList())
            await CancelAsync(id, revision);
        await CheckAsync(revision);
        await Task.WhenAll(_left.SettleAsync(revision), _right.SettleAsync(revision));
    }

    /// <summary>Discards events that watchers can no longer request.</summary>
    internal void Compact(long revision) => _all.RemoveAll(change => change.Kv.ModRevision < revision && change != _all[^1]);

    /// <summary>Cancels all watchers and checks that no extra events arrive.</summary>
    internal async Task EndAsync(long revision)
    {
        foreach (long id in _watchers.Keys.ToList())
            await CancelAsync(id, revision);
    }

    private static bool IsFor(WatchCreateRequest request, long from, Event change)
    {
        var kind = change.Type == Event.Types.EventType.Put ? WatchCreateRequest.Types.FilterType.Noput : WatchCreateRequest.Types.FilterType.Nodelete;
        return change.Kv.ModRevision >= from && !request.Filters.Contains(kind) && Contains(request, change.Kv.Key);
    }

    private static bool Contains(WatchCreateRequest request, ByteString key)
    {
        // An empty key stands for the smallest one.
        ReadOnlySpan<byte> first = request.Key.IsEmpty ? _zero.Span : request.Key.Span;
        if (request.RangeEnd.IsEmpty)
            return key.Span.SequenceEqual(first);
        return key.Span.SequenceCompareTo(first) >= 0 && (request.RangeEnd.Span is [0] || key.Span.SequenceCompareTo(request.RangeEnd.Span) < 0);
    }

    private async Task CancelAsync(long id, long revision)
    {
        await CheckAsync(revision);
        var cancel = new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = id } };
        _left.Send(cancel);
        _right.Send(cancel);
        if (!_watchers.Remove(id) && !_ended.Remove(id))
            return; // The servers send no response.
        await AssertSameAsync();
        Compare(id);
    }

    private async Task<WatchResponse> AssertSameAsync()
    {
        WatchResponse expected = await _left.ControlAsync();
        WatchResponse answered = await _right.ControlAsync();
        Normal.Clear(expected.Header);
        Normal.Clear(answered.Header);
        Assert.True(expected.Equals(answered), $"\n  etcd:   {ReadableJson.Format(expected)}\n  tested: {ReadableJson.Format(answered)}");
        return expected;
    }

    private void Compare(long id)
    {
        (List<Event> expected, List<Event> answered) = (_left.EventsOf(id), _right.EventsOf(id));
        for (int i = 0; i < Math.Max(expected.Count, answered.Count); i++)
        {
            string Show(List<Event> events) => i < events.Count ? ReadableJson.Format(events[i]) : "nothing";
            bool same = i < expected.Count && i < answered.Count && expected[i].Equals(answered[i]);
            Assert.True(same, $"watcher {id}, event {i}\n  etcd:   {Show(expected)}\n  tested: {Show(answered)}");
        }

        Events += answered.Count;
        expected.Clear();
        answered.Clear();
    }
}
