using System.Threading.Channels;
using Google.Protobuf;
using Prometheus;

namespace EtcdNet.Observability;

/// <summary>
/// A bounded queue of records that a background task exports in batches. Adding never blocks: if the collector is slow
/// or unreachable, new records are dropped and counted.
/// </summary>
/// <typeparam name="T">The record type.</typeparam>
/// <param name="service">The path of the collector's method.</param>
/// <param name="encode">Builds the request for a batch, on the background task.</param>
internal sealed class OtlpQueue<T>(string service, Func<IReadOnlyList<T>, IMessage> encode)
{
    private const int RecordsMax = 8192;
    private const int BatchMax = 512;
    private const int AttemptsMax = 5;
    private const int GatherSteps = 8;
    private static readonly TimeSpan s_gatherStep = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_firstPause = TimeSpan.FromSeconds(1);

    private readonly Channel<T> _records = Channel.CreateBounded<T>(new BoundedChannelOptions(RecordsMax)
    {
        SingleReader = true,
        // In this mode TryWrite returns false when the queue is full.
        FullMode = BoundedChannelFullMode.Wait,
    });

    private long _dropped;

    /// <summary>The number of dropped records.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>Called for each record that is dropped because the queue is full.</summary>
    public Action? Overflowed { get; set; }

    /// <summary>The clock of the pauses.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Enqueues a record without blocking. Thread-safe.</summary>
    public void Add(T record)
    {
        if (_records.Writer.TryWrite(record))
            return;
        Interlocked.Increment(ref _dropped);
        Overflowed?.Invoke();
    }

    /// <summary>
    /// Stops accepting records. <see cref="RunAsync"/> returns after one more attempt to send the queued ones.
    /// </summary>
    public void Complete()
    {
        Overflowed = null;
        _records.Writer.TryComplete();
    }

    /// <summary>Sends batches until <see cref="Complete"/> is called. Never throws.</summary>
    /// <param name="client">The collector's client.</param>
    /// <param name="sent">Counts the accepted records.</param>
    /// <param name="stopping">Signals shutdown. Once it is cancelled, batches are sent without delay or retry.</param>
    /// <param name="giveUp">Cancels all calls.</param>
    public async Task RunAsync(OtlpClient client, Counter.Child sent, CancellationToken stopping, CancellationToken giveUp)
    {
        var batch = new List<T>(BatchMax);
        while (await _records.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
        {
            // Wait only for a batch to fill. A pause after every batch would limit the rate.
            for (int step = 0; step < GatherSteps && _records.Reader.Count < BatchMax; step++)
                await PauseAsync(s_gatherStep, stopping).ConfigureAwait(false);
            while (batch.Count < BatchMax && _records.Reader.TryRead(out T? record))
                batch.Add(record);
            if (await SendAsync(client, encode(batch), stopping, giveUp).ConfigureAwait(false))
                sent.Inc(batch.Count);
            else
                Interlocked.Add(ref _dropped, batch.Count);
            batch.Clear();
        }
    }

    private async Task<bool> SendAsync(OtlpClient client, IMessage request, CancellationToken stopping, CancellationToken giveUp)
    {
        TimeSpan pause = s_firstPause;
        for (int attempt = 1; ; attempt++)
        {
            OtlpOutcome outcome = await client.SendAsync(service, request, giveUp).ConfigureAwait(false);
            if (outcome != OtlpOutcome.TryAgain || attempt == AttemptsMax || stopping.IsCancellationRequested)
                return outcome == OtlpOutcome.Taken;
            await PauseAsync(pause, stopping).ConfigureAwait(false);
            pause *= 2;
        }
    }

    private async Task PauseAsync(TimeSpan pause, CancellationToken stopping) =>
        await Task.Delay(pause, Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
