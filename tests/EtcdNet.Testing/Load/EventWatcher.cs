using System.Globalization;
using System.Net.Security;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Load;

/// <summary>
/// Watches all registers like a client library: if the stream closes or goes silent, it resumes on another member from
/// the revision after its last event.
/// </summary>
public sealed class EventWatcher(string name, int firstTurn, Endpoints endpoints) : IAsyncDisposable
{
    private static readonly TimeSpan _silence = TimeSpan.FromSeconds(3);
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private int _turn = firstTurn;

    /// <summary>The events received.</summary>
    public EventSequence Events { get; } = new(name);

    public void Start() => _running = RunAsync();

    /// <summary>Waits until the watcher reaches a revision, then compares its events with the expected ones.</summary>
    public async Task CatchUpAsync(long revision, IReadOnlyList<StoreEvent> truth)
    {
        await Deadline.UntilAsync(() => Task.FromResult(_running.IsCompleted || Events.Last >= revision), TimeSpan.FromSeconds(60), $"{name} at revision {revision}");
        if (_running.IsCompleted)
            await _running;
        Events.TakeAndCompare(revision, truth);
    }

    /// <summary>
    /// Reads all events in a revision range from one member. The range must not be compacted and must end with a
    /// register event.
    /// </summary>
    public static async Task<List<StoreEvent>> ReadAsync(
        Uri member, long first, long last, SslClientAuthenticationOptions? tls = null)
    {
        var all = new List<StoreEvent>();
        using var client = new EtcdClient(member, tls);
        using var stream = client.Watch();
        stream.Send(Request(first));
        while (all.Count == 0 || all[^1].Revision < last)
        {
            WatchResponse answer = await stream.NextAsync(TimeSpan.FromSeconds(30));
            all.AddRange(EventsOf(answer).Where(change => change.Revision <= last));
            if (answer.Events.Any(change => change.Kv.ModRevision > last))
                break;
        }

        return all;
    }

    /// <summary>Reads a revision range like <see cref="ReadAsync"/>, from every member.</summary>
    /// <exception cref="HistoryException">The members report different events.</exception>
    public static async Task<List<StoreEvent>> ReadAgreedAsync(
        IReadOnlyList<Uri> members, long first, long last, SslClientAuthenticationOptions? tls = null)
    {
        List<StoreEvent> truth = await ReadAsync(members[0], first, last, tls);
        foreach (Uri member in members.Skip(1))
        {
            if (!truth.SequenceEqual(await ReadAsync(member, first, last, tls)))
                throw new HistoryException($"{member} and {members[0]} differ between revisions {first} and {last}");
        }

        return truth;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        try
        {
            await _running;
        }
        catch (HistoryException)
        {
            // CatchUpAsync reports this error.
        }

        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await FollowAsync(endpoints.Choose(_turn++));
            }
            catch (Exception error) when (CallFailure.IsBroken(error) || error is GrpcCallException)
            {
                await pause.WaitForNextTickAsync();
            }
        }
    }

    private async Task FollowAsync(Uri member)
    {
        using var client = new EtcdClient(member, endpoints.Tls);
        using var stream = client.Watch();
        stream.Send(Request(Events.Last + 1));
        while (!_stop.IsCancellationRequested && await stream.ReadAsync(_silence) is { } answer)
        {
            if (answer.Canceled)
            {
                if (answer.CompactRevision != 0)
                    throw new HistoryException($"watcher {name} lost events to a compaction at {answer.CompactRevision}");
                return;
            }

            Events.Add(EventsOf(answer));
        }
    }

    public static WatchRequest Request(long first) => new()
    {
        CreateRequest = new WatchCreateRequest
        {
            Key = ByteString.CopyFromUtf8(Registers.Prefix), RangeEnd = ByteString.CopyFromUtf8("r0"), StartRevision = first,
        },
    };

    internal static IEnumerable<StoreEvent> EventsOf(WatchResponse answer) => answer.Events.Select(static change => new StoreEvent(
        change.Kv.ModRevision,
        change.Kv.Key.ToStringUtf8(),
        change.Type == Protocol.Mvccpb.Event.Types.EventType.Delete ? 0 : long.Parse(change.Kv.Value.ToStringUtf8(), CultureInfo.InvariantCulture)));
}
