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
    string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse?>> handler, GrpcMessageReader<TRequest>? reader)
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
        PipeReader requests = call.Http.Request.BodyReader;
        if (call.Metadata(HeaderNames.GrpcEncoding) is not null || !TryRead(requests, out ReadResult read))
            return null;
        ReadOnlySequence<byte> body = read.Buffer;
        if (read.IsCompleted && MessagePrefix.Read(body) is { Flag: 0 } prefix
            && prefix.Length == body.Length - MessagePrefix.Size && prefix.Length <= host.Options.MaxReceiveMessageSize)
        {
            return RunAsync(call, requests, body, host);
        }
        requests.AdvanceTo(body.Start);
        return null;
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

    private Task RunAsync(GrpcCall call, PipeReader requests, in ReadOnlySequence<byte> body, HostState host)
    {
        // Calls from inside the process have no stream.
        Http2Stream? stream = (call.Http.Response.BodyWriter as Http2Response)?.Owner;
        if (stream is null)
            call.Http.Response.ContentType = GrpcApplication.ContentType;
        else
            stream.Response.IsOfCall = true;
        ValueTask<TResponse?> answering;
        try
        {
            TRequest request = Read(body.Slice(MessagePrefix.Size), host);
            requests.AdvanceTo(body.End);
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
