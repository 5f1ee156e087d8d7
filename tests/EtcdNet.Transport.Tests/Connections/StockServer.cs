using System.Net;
using System.Text;
using EtcdNet.Transport.Connections;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>
/// Kestrel and Grpc.AspNetCore without the frame filter, but with the options that make them more tolerant. It has
/// methods at the paths of <see cref="EchoHost"/>.
/// </summary>
internal sealed class StockServer : IServiceMethodProvider<StockServer>
{
    private static readonly Marshaller<byte[]> s_bytes = new(static bytes => bytes, static bytes => bytes);

    public static async Task<WebApplication> StartAsync(int maxStreams)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.RequestHeaderEncodingSelector = static _ => Encoding.Latin1;
            kestrel.AllowAlternateSchemes = kestrel.AllowHostHeaderOverride = true;
            KestrelLimits.Apply(kestrel.Limits, readTimeout: null);
            kestrel.Limits.Http2.MaxStreamsPerConnection = maxStreams;
            kestrel.Listen(IPAddress.Loopback, 0, static listen => listen.Protocols = HttpProtocols.Http2);
        });
        builder.Services.AddGrpc();
        builder.Services.AddSingleton<IServiceMethodProvider<StockServer>>(new StockServer());
        WebApplication server = builder.Build();
        server.MapGrpcService<StockServer>();
        await server.StartAsync();
        return server;
    }

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<StockServer> context)
    {
        context.AddUnaryMethod(
            At(EchoHost.Range, MethodType.Unary), [], static (_, request, _) => Task.FromResult(request));
        context.AddUnaryMethod(At(EchoHost.Wait, MethodType.Unary), [], static async (_, request, call) =>
        {
            await new TaskCompletionSource().Task.WaitAsync(call.CancellationToken);
            return request;
        });
        context.AddDuplexStreamingMethod(
            At(EchoHost.Watch, MethodType.DuplexStreaming), [], static async (_, requests, responses, call) =>
            {
                while (await requests.MoveNext(call.CancellationToken))
                    await responses.WriteAsync(requests.Current, call.CancellationToken);
            });
    }

    private static Method<byte[], byte[]> At(string path, MethodType type) =>
        new(type, path.Split('/')[1], path.Split('/')[2], s_bytes, s_bytes);
}
