using EtcdNet.Transport;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Reflection;
using V1 = Grpc.Reflection.V1;
using V1Alpha = Grpc.Reflection.V1Alpha;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Serves grpc.reflection.v1 and v1alpha for tools such as grpcurl. The implementations come from Grpc.Reflection. They
/// are registered like other methods, so the same metrics, learner checks and shutdown handling apply.
/// </summary>
internal static class ReflectionMethods
{
    /// <param name="gate">Runs the checks that precede each call.</param>
    /// <param name="served">The methods to describe.</param>
    public static IReadOnlyList<GrpcMethod> Of(CallGate gate, IReadOnlyList<GrpcMethod> served)
    {
        ServiceDescriptor[] services =
        [
            .. served.Select(static method => method.Request.File.Services.Single(service => service.FullName == method.Service)).Distinct(),
            V1.ServerReflection.Descriptor, V1Alpha.ServerReflection.Descriptor,
        ];
        return
        [
            Row<V1.ServerReflectionRequest, V1.ServerReflectionResponse>(
                gate, V1.ServerReflection.Descriptor, V1.ServerReflectionRequest.Parser, new ReflectionV1ServiceImpl(services).ServerReflectionInfo),
            Row<V1Alpha.ServerReflectionRequest, V1Alpha.ServerReflectionResponse>(
                gate, V1Alpha.ServerReflection.Descriptor, V1Alpha.ServerReflectionRequest.Parser, new ReflectionServiceImpl(services).ServerReflectionInfo),
        ];
    }

    private static GrpcMethod Row<TRequest, TResponse>(
        CallGate gate, ServiceDescriptor service, MessageParser<TRequest> parser,
        Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> handler)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        string path = $"/{service.FullName}/{service.Methods.Single().Name}";
        return GrpcMethod.Duplex<TRequest, TResponse>(path, parser, async (requests, call) =>
        {
            await gate.EnterStreamAsync(call, RpcTraits.Diagnostic | RpcTraits.OnNewMember).ConfigureAwait(false);
            CancellationToken end = call.Cancellation;
            // The reflection services do not use their context.
            await handler(new Requests<TRequest>(requests, end), new Responses<TResponse>(call.Output, end), null!)
                .ConfigureAwait(false);
        });
    }

    /// <summary>
    /// Adds cancellation to reads. Grpc.Reflection reads without a token, so an idle client would block the shutdown.
    /// </summary>
    private sealed class Requests<T>(GrpcStreamReader<T> requests, CancellationToken end) : IAsyncStreamReader<T>
        where T : class, IMessage<T>
    {
        public T Current { get; private set; } = null!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            T? next = await requests.ReadAsync(end).ConfigureAwait(false);
            Current = next!;
            return next is not null;
        }
    }

    private sealed class Responses<T>(GrpcOutput output, CancellationToken end) : IServerStreamWriter<T>
        where T : class, IMessage<T>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(T message) => output.WriteAsync(message, end).AsTask();
    }
}
