using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Registers the methods with Grpc.AspNetCore, and supplies each request's <see cref="GrpcCall"/> as the service
/// instance.
/// </summary>
internal sealed class MethodProvider(IReadOnlyList<GrpcMethod> methods, HostState host) : IServiceMethodProvider<GrpcCall>, IGrpcServiceActivator<GrpcCall>
{
    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<GrpcCall> context)
    {
        foreach (GrpcMethod method in methods)
            method.AddTo(context, host);
    }

    public GrpcActivatorHandle<GrpcCall> Create(IServiceProvider serviceProvider) => new((GrpcCall)serviceProvider, created: false, state: null);

    public ValueTask ReleaseAsync(GrpcActivatorHandle<GrpcCall> service) => default;
}
