using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Grpc.Hosting;

/// <summary>
/// What is wrong with a request that the package did not take, in grpc-go's words. The package leaves what it refuses in the body, so this
/// costs the good requests nothing.
/// </summary>
internal static class RequestFault
{
    private static readonly Status Truncated = new(StatusCode.Unknown, "unexpected EOF");

    private static readonly Status NotCompressed =
        new(StatusCode.Internal, "grpc: compressed flag set with identity or empty encoding");

    private static readonly Status s_secondMessage =
        new(StatusCode.Internal, "cardinality violation: received multiple request messages for a unary RPC");

    /// <summary>The reason to reject a single request before all of it has arrived, or null.</summary>
    public static Status? OfIncomplete(in ReadOnlySequence<byte> received, int maxSize)
    {
        if (MessagePrefix.Read(received) is not { } prefix)
            return null;
        return Of(prefix, maxSize) ?? (received.Length - MessagePrefix.Size > prefix.Length ? s_secondMessage : null);
    }

    /// <summary>What the beginning of a message says, or null.</summary>
    private static Status? Of(MessagePrefix prefix, int maxSize)
    {
        if (prefix.Flag > 1)
            return new(StatusCode.Internal, $"grpc: received unexpected payload format {prefix.Flag}");
        return prefix.Length > (uint)maxSize
            ? new(StatusCode.ResourceExhausted, $"grpc: received message larger than max ({prefix.Length} vs. {maxSize})")
            : null;
    }

    /// <summary>Null when the client's stream broke.</summary>
    public static Status? Find(HttpContext http, int maxSize)
    {
        PipeReader body = http.Request.BodyReader;
        try
        {
            // What is there has been looked at, and a read would wait for more; a cancelled one gives it again at once.
            body.CancelPendingRead();
            ValueTask<ReadResult> reading = body.ReadAsync();
            if (!reading.IsCompleted)
                return null;
            ReadResult read = reading.Result;
            Status fault = Judge(read.Buffer, maxSize);
            // Kestrel counts what was looked at as read. To have looked at less than before would take room for it back from the connection, and
            // the next bytes of the client, who knows nothing of that, would end all its calls.
            body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            return fault;
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            return null;
        }
    }

    private static Status Judge(in ReadOnlySequence<byte> left, int maxSize)
    {
        if (left.IsEmpty)
            return new(StatusCode.Unknown, "EOF");
        if (MessagePrefix.Read(left) is not { } prefix)
            return Truncated;
        if (Of(prefix, maxSize) is { } fault)
            return fault;
        if (left.Length - MessagePrefix.Size < prefix.Length)
            return Truncated;
        return prefix.Flag == 1 ? NotCompressed : s_secondMessage;
    }
}
