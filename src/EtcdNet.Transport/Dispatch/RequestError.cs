using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Diagnoses a request that Grpc.AspNetCore rejected, and returns grpc-go's status for it. The rejected bytes remain in
/// the body, so valid requests incur no overhead.
/// </summary>
internal static class RequestError
{
    private static readonly Status Truncated = new(StatusCode.Unknown, "unexpected EOF");

    private static readonly Status NotCompressed =
        new(StatusCode.Internal, "grpc: compressed flag set with identity or empty encoding");

    private static readonly Status s_secondMessage =
        new(StatusCode.Internal, "cardinality violation: received multiple request messages for a unary RPC");

    /// <summary>
    /// Checks the part of a single-message request that has arrived so far. Returns the error if its prefix is invalid
    /// or a second message follows; otherwise null.
    /// </summary>
    public static Status? OfIncomplete(in ReadOnlySequence<byte> received, int maxSize)
    {
        if (MessagePrefix.Read(received) is not { } prefix)
            return null;
        return Of(prefix, maxSize) ?? (received.Length - MessagePrefix.Size > prefix.Length ? s_secondMessage : null);
    }

    /// <summary>Returns the error that a message prefix implies, or null.</summary>
    private static Status? Of(MessagePrefix prefix, int maxSize)
    {
        if (prefix.Flag > 1)
            return new(StatusCode.Internal, $"grpc: received unexpected payload format {prefix.Flag}");
        return prefix.Length > (uint)maxSize
            ? new(StatusCode.ResourceExhausted, $"grpc: received message larger than max ({prefix.Length} vs. {maxSize})")
            : null;
    }

    /// <summary>Diagnoses the unread request body. Returns null if the client's stream has failed.</summary>
    public static Status? Find(HttpContext http, int maxSize)
    {
        PipeReader body = http.Request.BodyReader;
        try
        {
            // The buffered bytes are already examined, so a read would wait. A cancelled read returns them immediately.
            body.CancelPendingRead();
            ValueTask<ReadResult> reading = body.ReadAsync();
            if (!reading.IsCompleted)
                return null;
            ReadResult read = reading.Result;
            Status fault = Diagnose(read.Buffer, maxSize);
            // Kestrel returns flow-control credit for examined bytes. Examining less than before would shrink the
            // connection window without the client's knowledge, and its next bytes would close the connection.
            body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            return fault;
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            return null;
        }
    }

    private static Status Diagnose(in ReadOnlySequence<byte> left, int maxSize)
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
