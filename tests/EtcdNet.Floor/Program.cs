using System.Net;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Floor;
using Microsoft.AspNetCore.Server.Kestrel.Core;

// Usage: EtcdNet.Floor [CERTIFICATE KEY]. It prints its loopback URL and serves until its standard input closes.
WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
{
    kestrel.AddServerHeader = false;
    kestrel.Listen(IPAddress.Loopback, 0, listener =>
    {
        listener.Protocols = HttpProtocols.Http2;
        if (args is [var certificate, var key])
            listener.UseHttps(X509Certificate2.CreateFromPemFile(certificate, key));
    });
});
builder.Services.AddSingleton<IdleService>().AddGrpc();
await using WebApplication app = builder.Build();
app.MapGrpcService<IdleService>();
await app.StartAsync();
Console.WriteLine(app.Urls.Single());
Console.In.ReadToEnd();
