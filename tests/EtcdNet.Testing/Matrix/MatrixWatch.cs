using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Matrix;

/// <summary>
/// A watch of all registers that requires a leader. Unlike <see cref="EventWatcher"/>, it stays on a silent stream, as
/// the Go client does. If that client would give up, the watch counts as lost and is created again, as an application
/// would do.
/// </summary>
public sealed class MatrixWatch(string name, long firstRevision, CallLog log)
{
    private const string NoLeader = "etcdserver: no leader";
    private static readonly TimeSpan s_resumeDelay = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_recreateDelay = TimeSpan.FromMilliseconds(500);
    private readonly ConcurrentDictionary<long, long> _arrivals = new();
    private long _lastArrival;

    public string Name => name;

    public EventSequence Events { get; } = new(name);

    public bool WasLost { get; private set; }

    /// <summary>Whether any loss had another reason than that the member had no leader.</summary>
    public bool WasLostWithLeader { get; private set; }

    /// <summary>The host of the latest stream, or null for etcdctl, which does not tell.</summary>
    public string? Host { get; private set; }

    /// <summary>When the last event arrived, or 0.</summary>
    public long LastArrival => Interlocked.Read(ref _lastArrival);

    private long NextRevision => Math.Max(firstRevision, Events.Last + 1);

    /// <summary>Resets <see cref="WasLost"/> and <see cref="WasLostWithLeader"/>.</summary>
    public void ForgetLosses() => (WasLost, WasLostWithLeader) = (false, false);

    /// <summary>Watches like the Go client until canceled.</summary>
    public async Task FollowAsync(GoClient client, CancellationToken stop)
    {
        while (true)
        {
            var (stream, host) = client.Open<WatchRequest, WatchResponse>("Watch/Watch");
            Host = host;
            (GrpcStatus status, string message) = await ReadAsync(stream, stop);
            log.Rejected($"{name}: the stream at {host} ended with {status}: {message}");
            if (status is GrpcStatus.Unavailable or GrpcStatus.Internal && message != NoLeader)
                await SimulatedDelay.PassAsync(s_resumeDelay, stop);
            else
                await LoseAsync(message, stop);
        }
    }

    /// <summary>Watches with etcdctl until canceled.</summary>
    public async Task FollowAsync(Func<string[], Command> etcdctl, CancellationToken stop)
    {
        while (true)
        {
            await using Command watch = etcdctl(
                ["watch", "--prefix", Registers.Prefix, $"--rev={NextRevision}", "--write-out=json"]);
            try
            {
                while (true)
                    Add(Parse(await watch.ReadLineAsync(Timeout.InfiniteTimeSpan).WaitAsync(stop)));
            }
            catch (InvalidOperationException ended)
            {
                await LoseAsync(ended.Message, stop);
            }
        }
    }

    /// <summary>Logs the events that arrived overly long after their writes were acknowledged.</summary>
    public void ReportDelays(IEnumerable<ClientOperation> operations)
    {
        TimeSpan longest = TimeSpan.Zero;
        foreach (ClientOperation write in operations.Where(static call => call is { IsWrite: true, Revision: > 0 }))
        {
            TimeSpan delay = Stopwatch.GetElapsedTime(write.Register.Returned, _arrivals[write.Revision]);
            if (delay > CallLog.SlowLimit)
                log.Delayed(write.Register.Returned, _arrivals[write.Revision]);
            longest = delay > longest ? delay : longest;
        }

        if (longest > CallLog.SlowLimit)
            log.Note($"{name}: events were up to {longest.TotalSeconds:0.00} s late");
    }

    private static List<StoreEvent> Parse(string line)
    {
        // etcdctl announces a response without events on a line of its own.
        if (line.StartsWith("progress notify: ", StringComparison.Ordinal))
            return [];
        using var response = JsonDocument.Parse(line);
        JsonElement events = response.RootElement.GetProperty("Events"u8);
        return events.ValueKind == JsonValueKind.Null ? [] :
        [
            .. events.EnumerateArray().Select(static change => change.GetProperty("kv")).Select(
                static kv => new StoreEvent(
                    kv.GetProperty("mod_revision").GetInt64(),
                    Encoding.UTF8.GetString(kv.GetProperty("key").GetBytesFromBase64()),
                    kv.TryGetProperty("value", out JsonElement value) ? long.Parse(value.GetBytesFromBase64()) : 0)),
        ];
    }

    private async Task<(GrpcStatus, string)> ReadAsync(
        GrpcStream<WatchRequest, WatchResponse> stream, CancellationToken stop)
    {
        try
        {
            stream.Send(EventWatcher.Request(NextRevision));
            while (await stream.ReadAsync(Timeout.InfiniteTimeSpan).WaitAsync(stop) is { } response)
            {
                if (response.Canceled)
                    return (GrpcStatus.Canceled, response.CancelReason);
                Add([.. EventWatcher.EventsOf(response)]);
            }

            return stream.End!.Value;
        }
        catch (Exception error) when (CallFailure.IsBroken(error) && error is not OperationCanceledException)
        {
            return (GrpcStatus.Unavailable, error.Message);
        }
        finally
        {
            stream.Dispose();
        }
    }

    private void Add(List<StoreEvent> events)
    {
        long now = Stopwatch.GetTimestamp();
        foreach (StoreEvent change in events)
        {
            _arrivals[change.Revision] = now;
            Interlocked.Exchange(ref _lastArrival, now);
        }

        Events.Add(events);
    }

    private Task LoseAsync(string reason, CancellationToken stop)
    {
        WasLost = true;
        // etcdctl's JSON lines are about attempts that it has repeated.
        WasLostWithLeader |= !reason.Split('\n').Any(static line => !line.Contains('{') && line.Contains(NoLeader));
        log.Note($"{name}: LOST: {reason}");
        return SimulatedDelay.PassAsync(s_recreateDelay, stop);
    }
}
