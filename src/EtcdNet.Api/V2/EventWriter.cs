using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core.V2;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>
/// Writes events as lines of JSON. It first computes the length, and then formats directly into the response, in pieces
/// that wait for the client. The buffers therefore stay small whatever the size of the event.
/// </summary>
internal sealed class EventWriter(
    HttpContext context, WorkLanes lanes, TimeProvider time, CancellationToken cancellation)
{
    /// <summary>An error with a longer cause needs <see cref="WriteErrorAsync"/>.</summary>
    public const int ShortCauseCharsMax = 8 << 10;

    private const int NodeBytes = 128;
    private const int BytesPerTurn = 4 << 20;

    private readonly EventParts _parts = new(WallClock.Now(time).UnixNanoseconds());

    // What remains of the current part's string.
    private ReadOnlyMemory<char> _rest;

    /// <summary>Charges the bytes of the response to the client's budget.</summary>
    public V2Admission Admission { get; init; }

    /// <summary>Whether to frame the event as one HTTP/1.1 chunk. The caller has set Transfer-Encoding.</summary>
    public bool WritesChunk { get; init; }

    /// <summary>Removes the store's internal /1 prefix from a key or from the "cause" field of an error.</summary>
    public static ReadOnlyMemory<char> WithoutPrefix(string path) => path.AsMemory(
        path.StartsWith(KeyRequestParser.StorePrefix, StringComparison.Ordinal)
            ? KeyRequestParser.StorePrefix.Length
            : 0);

    /// <summary>
    /// Estimates the memory for sending an event. It includes the strings, which the store can drop in the meantime.
    /// </summary>
    public static long MemoryFor(V2Event? change)
    {
        long bytes = SizeOf(change?.PrevNode) + SizeOf(change?.Node);
        Stack<V2Node>? pending = change?.Node is { Nodes.Count: > 0 } root ? new([root]) : null;
        while (pending is { Count: > 0 })
        {
            foreach (V2Node child in pending.Pop().Nodes)
            {
                bytes += SizeOf(child);
                if (child.Dir)
                    pending.Push(child);
            }
        }
        return bytes;

        static long SizeOf(V2Node? node) =>
            node is null ? 0 : NodeBytes + (sizeof(char) * ((long)node.Key.Length + node.Value.Length));
    }

    /// <summary>Sends an error with a long cause, such as a failed comparison with a large value.</summary>
    public ValueTask WriteErrorAsync(V2Error error, ulong index)
    {
        string head = V2Responses.BeginKeyError(context, new StringBuilder(), error.Code, index).ToString();
        return SendAsync(_parts.OfError(head, error.Cause, index));
    }

    /// <summary>Sends an event. If the response has not started, it also sets Content-Length.</summary>
    public ValueTask WriteAsync(V2Event change) => SendAsync(_parts.Of(change));

    private async ValueTask SendAsync(IEnumerable<ReadOnlyMemory<char>> strings)
    {
        long left = 0, turnEnd = BytesPerTurn;
        foreach (ReadOnlyMemory<char> text in strings)
        {
            left += _parts.Markup.Length + GoJson.EscapedLength(text.Span);
            if (left < turnEnd)
                continue;
            turnEnd = left + BytesPerTurn;
            await lanes.Medium.YieldAsync(cancellation);
        }
        var deadline = new WriteDeadline(time);
        HttpResponse response = context.Response;
        PipeWriter body = response.BodyWriter;
        if (WritesChunk)
            Encoding.ASCII.GetBytes($"{left:x}\r\n", body);
        else if (!response.HasStarted)
            response.ContentLength = left;
        if (HttpMethods.IsHead(context.Request.Method))
            left = 0;
        // Kestrel would copy what is written before the start.
        await response.StartAsync(cancellation).ConfigureAwait(false);
        using IEnumerator<ReadOnlyMemory<char>> parts = strings.GetEnumerator();
        while (left > 0)
        {
            int written = WritePiece(body, parts, left);
            Admission.Charge(written);
            left -= written;
            if (left > 0)
                await deadline.FlushAsync(context, cancellation).ConfigureAwait(false);
        }
        if (WritesChunk)
            body.Write("\r\n"u8);
        await deadline.FlushAsync(context, cancellation).ConfigureAwait(false);
    }

    private int WritePiece(PipeWriter body, IEnumerator<ReadOnlyMemory<char>> parts, long left)
    {
        int length = 0;
        while (length < left && HttpResponseWriter.PieceBytes - length is >= EventParts.MarkupBytesMax and var room)
        {
            Span<byte> block = body.GetSpan(EventParts.MarkupBytesMax);
            int written = Fill(block[..Math.Min(block.Length, room)], parts);
            body.Advance(written);
            length += written > 0 ? written : throw new InvalidOperationException("the event has changed");
        }
        return length;
    }

    /// <summary>Formats as much as fits, and returns its length.</summary>
    private int Fill(Span<byte> piece, IEnumerator<ReadOnlyMemory<char>> parts)
    {
        for (int length = 0; ;)
        {
            length += GoJson.Escape(_rest.Span, piece[length..], out int read);
            _rest = _rest[read..];
            if (!_rest.IsEmpty || piece.Length - length < EventParts.MarkupBytesMax || !parts.MoveNext())
                return length;
            _parts.Markup.CopyTo(piece[length..]);
            length += _parts.Markup.Length;
            _rest = parts.Current;
        }
    }
}
