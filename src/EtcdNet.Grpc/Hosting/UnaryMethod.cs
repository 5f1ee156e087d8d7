using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Grpc.Http2;
using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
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
            return Checked(call, await handler(request, call).ConfigureAwait(false)) ?? _sent;
        }
        catch (Exception error)
        {
            throw call.Failed(error);
        }
    }

    private async Task RunAsync(GrpcCall call, PipeReader requests, ReadOnlySequence<byte> body, HostState host)
    {
        HttpResponse response = call.Http.Response;
        PipeWriter output = response.BodyWriter;
        response.ContentType = GrpcApplication.ContentType;
        try
        {
            TRequest request = Read(body.Slice(MessagePrefix.Size), host);
            requests.AdvanceTo(body.End);
            call.Enter();
            ValueTask<TResponse?> answering = handler(request, call);
            Http2Stream? waiting = answering.IsCompleted ? null : (output as Http2Response)?.Owner;
            if (Checked(call, await answering.ConfigureAwait(false)) is { } answer)
            {
                waiting?.Prefetch();
                // From here on the status is a trailer.
                await response.StartAsync().ConfigureAwait(false);
                int size = MessagePrefix.WriteWith(output, answer);
                host.Observer?.MessageSent(this, size);
            }
            call.Complete(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.Complete(call.Failed(error).Status);
        }
        finally
        {
            call.End();
        }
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

    /// <summary>What is to be sent, or null when the handler has done it.</summary>
    private TResponse? Checked(GrpcCall call, TResponse? answer)
    {
        call.Answer = answer;
        if (answer is null && (!call.HasOutput || call.IsTorn))
            throw new InvalidOperationException($"the handler of {Path} gave no response");
        return answer;
    }
}
