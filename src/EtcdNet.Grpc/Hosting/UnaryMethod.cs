using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Grpc.Http2;
using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc.Hosting;

/// <summary>One request, one response.</summary>
internal sealed class UnaryMethod<TRequest, TResponse>(
    string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse?>> handler, GrpcMessageReader<TRequest>? reader,
    GrpcMessageWriter<TResponse>? writer)
    : TypedMethod<TRequest, TResponse>(path, MethodType.Unary, parser, reader)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    /// <summary>Stands for an answer that has been sent: the package wants one to write.</summary>
    private readonly TResponse _sent = new();

    internal override void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host) =>
        methods.AddUnaryMethod(Describe(host), [], RunAsync);

    internal override Task? TryRun(GrpcCall call, HostState host)
    {
        if (!call.IsPlain && call.Metadata(HeaderNames.GrpcEncoding) is not null)
            return null;
        if (call.Stream?.Request.Content.Whole is { Count: >= MessagePrefix.Size } whole)
        {
            return IsAll(MessagePrefix.Read(whole), whole.Count, host)
                ? RunAsync(call, new ReadOnlySequence<byte>(whole.Array!, MessagePrefix.Size, whole.Count - MessagePrefix.Size), pipe: null, host)
                : null;
        }
        PipeReader requests = call.Http.Request.BodyReader;
        if (!TryRead(requests, out ReadResult read))
            return null;
        ReadOnlySequence<byte> body = read.Buffer;
        if (read.IsCompleted && MessagePrefix.Read(body) is { } prefix && IsAll(prefix, body.Length, host))
            return RunAsync(call, body.Slice(MessagePrefix.Size), requests, host);
        requests.AdvanceTo(body.Start);
        return null;
    }

    internal override int WriteAnswer(IBufferWriter<byte> output, IMessage message)
    {
        if (writer is null)
            return base.WriteAnswer(output, message);
        Span<byte> room = output.GetSpan(BodyBuffer.OwnBytes);
        if (writer((TResponse)message, room[MessagePrefix.Size..]) is not { } size)
            return base.WriteAnswer(output, message);
        MessagePrefix.Write(room, size);
        output.Advance(MessagePrefix.Size + size);
        return size;
    }

    protected override void Write(TResponse message, SerializationContext context, HostState host)
    {
        if (!ReferenceEquals(message, _sent))
            base.Write(message, context, host);
    }

    private async Task<TResponse> RunAsync(GrpcCall call, TRequest request, ServerCallContext context)
    {
        call.Enter(context);
        try
        {
            TResponse? answer = await handler(request, call).ConfigureAwait(false);
            UnaryAnswer.Check(call, answer);
            return answer ?? _sent;
        }
        catch (Exception error)
        {
            throw call.Failed(error);
        }
    }

    /// <summary>Whether a body is one message, not compressed and not too large.</summary>
    private static bool IsAll(MessagePrefix prefix, long bodyBytes, HostState host) =>
        prefix.Flag == 0 && prefix.Length == bodyBytes - MessagePrefix.Size && prefix.Length <= host.Options.MaxReceiveMessageSize;

    /// <param name="call">The call.</param>
    /// <param name="message">Its request.</param>
    /// <param name="pipe">Where that was read from; null for a body that came whole.</param>
    /// <param name="host">Of the call.</param>
    private Task RunAsync(GrpcCall call, in ReadOnlySequence<byte> message, PipeReader? pipe, HostState host)
    {
        Http2Stream? stream = call.Stream;
        if (stream is null)
            call.Http.Response.ContentType = GrpcApplication.ContentType;
        else
            stream.Response.IsOfCall = true;
        ValueTask<TResponse?> answering;
        try
        {
            TRequest request = Read(message, host);
            if (pipe is null)
                stream!.Request.Content.ConsumeWhole();
            else
                pipe.AdvanceTo(message.End);
            call.Enter();
            answering = handler(request, call);
        }
        catch (Exception error)
        {
            UnaryAnswer.Fail(call, error);
            return Task.CompletedTask;
        }
        if (answering.IsCompleted)
            UnaryAnswer.Finish(call, answering.ConfigureAwait(false).GetAwaiter());
        else if (stream is null)
            return FinishAsync(call, answering.AsTask());
        else
            stream.WaitFor<TResponse>().Set(call, answering);
        return Task.CompletedTask;
    }

    private static async Task FinishAsync(GrpcCall call, Task<TResponse?> answering)
    {
        await ((Task)answering).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        UnaryAnswer.Finish(call, new ValueTask<TResponse?>(answering).ConfigureAwait(false).GetAwaiter());
    }

    /// <summary>False when nothing has come yet, or the client has left: the package then finds that out itself.</summary>
    private static bool TryRead(PipeReader body, out ReadResult read)
    {
        try
        {
            return body.TryRead(out read);
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            read = default;
            return false;
        }
    }
}
