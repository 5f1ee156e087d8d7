using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using Google.Protobuf;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Charges responses to a client's byte rate, and pauses between messages while the client is over it. To the service
/// this looks like a slow client.
/// </summary>
internal sealed class ThrottledStream<T>(ResponseStream<T> inner, ClientBudget budget)
    : IResponseStream<T>, IRawResponseStream
    where T : class, IMessage<T>
{
    public async ValueTask WriteAsync(T message, CancellationToken cancellation)
    {
        await ChargeAsync(message.CalculateSize(), cancellation).ConfigureAwait(false);
        await inner.WriteAsync(message, cancellation).ConfigureAwait(false);
    }

    public async ValueTask WriteAsync(IReadOnlyList<T> messages, CancellationToken cancellation)
    {
        long size = 0;
        for (int i = 0; i < messages.Count; i++)
            size += messages[i].CalculateSize();
        await ChargeAsync(size, cancellation).ConfigureAwait(false);
        await inner.WriteAsync(messages, cancellation).ConfigureAwait(false);
    }

    public async ValueTask WriteRawAsync(
        ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> body, CancellationToken cancellation)
    {
        await ChargeAsync(head.Length + body.Length, cancellation).ConfigureAwait(false);
        await inner.WriteRawAsync(head, body, cancellation).ConfigureAwait(false);
    }

    public async ValueTask BeginRawAsync(ReadOnlyMemory<byte> head, long bodySize, CancellationToken cancellation)
    {
        await ChargeAsync(head.Length + bodySize, cancellation).ConfigureAwait(false);
        await inner.BeginRawAsync(head, bodySize, cancellation).ConfigureAwait(false);
    }

    public ValueTask WritePartAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation) =>
        inner.WritePartAsync(part, cancellation);

    public ValueTask FlushAsync(CancellationToken cancellation) => inner.FlushAsync(cancellation);

    private async ValueTask ChargeAsync(long bytes, CancellationToken cancellation)
    {
        if (budget.ByteDebt > TimeSpan.Zero)
        {
            await inner.FlushAsync(cancellation).ConfigureAwait(false);
            await budget.WaitForByteRateAsync(cancellation).ConfigureAwait(false);
        }
        budget.Charge(bytes);
    }
}
