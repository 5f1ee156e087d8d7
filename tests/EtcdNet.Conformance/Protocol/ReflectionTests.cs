using EtcdNet.Testing.Processes;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Reflection.V1;

namespace EtcdNet.Conformance.Protocol;

/// <summary>Tests gRPC server reflection, which tools such as grpcurl need.</summary>
public sealed class ReflectionTests
{
    private static readonly ServerReflectionRequest s_list = new() { ListServices = "" };

    [Fact]
    public async Task A_client_learns_the_services_and_their_messages()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--etcdnet-grpc-reflection");
        using var channel = GrpcChannel.ForAddress(server.ClientUrl);
        using var call = new ServerReflection.ServerReflectionClient(channel).ServerReflectionInfo(deadline: DateTime.UtcNow.AddMinutes(1));

        string[] services = [.. (await AskAsync(call, s_list)).ListServicesResponse.Service.Select(service => service.Name).Order(StringComparer.Ordinal)];
        Assert.Equal(
            [
                "etcdnetpb.Inspection",
                "etcdserverpb.Auth", "etcdserverpb.Cluster", "etcdserverpb.KV", "etcdserverpb.Lease", "etcdserverpb.Maintenance", "etcdserverpb.Watch",
                "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection",
                "v3electionpb.Election", "v3lockpb.Lock",
            ],
            services);

        var files = (await AskAsync(call, new ServerReflectionRequest { FileContainingSymbol = "etcdserverpb.KV" })).FileDescriptorResponse.FileDescriptorProto;
        ServiceDescriptorProto kv = files.SelectMany(file => FileDescriptorProto.Parser.ParseFrom(file).Service).Single(service => service.Name == "KV");
        Assert.Contains("Range", kv.Method.Select(method => method.Name));

        // An open stream must not delay shutdown.
        Task<bool> next = call.ResponseStream.MoveNext(CancellationToken.None);
        await server.TerminateAsync();
        await Assert.ThrowsAsync<RpcException>(() => next);
    }

    [Fact]
    public async Task It_is_off_by_default()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        using var channel = GrpcChannel.ForAddress(server.ClientUrl);
        using var call = new ServerReflection.ServerReflectionClient(channel).ServerReflectionInfo(deadline: DateTime.UtcNow.AddMinutes(1));
        RpcException refusal = await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal((StatusCode.Unimplemented, "unknown service grpc.reflection.v1.ServerReflection"), (refusal.StatusCode, refusal.Status.Detail));
    }

    private static async Task<ServerReflectionResponse> AskAsync(
        AsyncDuplexStreamingCall<ServerReflectionRequest, ServerReflectionResponse> call, ServerReflectionRequest request)
    {
        await call.RequestStream.WriteAsync(request);
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
        return call.ResponseStream.Current;
    }
}
