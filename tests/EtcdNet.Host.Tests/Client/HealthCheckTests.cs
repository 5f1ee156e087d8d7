using System.Net;
using System.Net.Security;
using EtcdNet.Cli.Client;
using EtcdNet.Configuration.Options;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Host.Tests.Client;

/// <summary>Tests how the health command interprets a member's responses.</summary>
public sealed class HealthCheckTests
{
    [Fact]
    public async Task A_read_that_an_election_has_ended_is_repeated()
    {
        (MemberHealth health, int reads) = await AskAsync("etcdserver: leader changed", failures: 2);
        Assert.Null(health.Problem);
        Assert.True(health.Serves);
        Assert.Equal(3, reads);
    }

    [Fact]
    public async Task Another_failure_is_reported_at_once()
    {
        (MemberHealth health, int reads) = await AskAsync("etcdserver: no leader", failures: 2);
        Assert.Equal("Unavailable: etcdserver: no leader", health.Problem);
        Assert.False(health.Serves);
        Assert.Equal(1, reads);
    }

    /// <summary>
    /// Checks a mock member whose first reads fail with the message. Other calls get an empty response.
    /// </summary>
    private static async Task<(MemberHealth Health, int Reads)> AskAsync(string message, int failures)
    {
        int reads = 0;
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(static options => options.Listen(IPAddress.Loopback, 0, static listener => listener.Protocols = HttpProtocols.Http2));
        await using WebApplication member = builder.Build();
        member.Run(async context =>
        {
            bool fails = context.Request.Path.Value!.EndsWith("/Range", StringComparison.Ordinal) && ++reads <= failures;
            context.Response.ContentType = "application/grpc";
            if (!fails)
                await context.Response.Body.WriteAsync(new byte[5]);
            context.Response.AppendTrailer("grpc-status", fails ? "14" : "0");
            context.Response.AppendTrailer("grpc-message", fails ? message : "");
        });
        await member.StartAsync();
        var check = new HealthCheck(Options, new SslClientAuthenticationOptions());
        Assert.Null(EtcdUrl.TryParseList(member.Urls.First(), out IReadOnlyList<EtcdUrl> urls));
        return (await check.OfAsync(urls[0]), reads);
    }

    private static ClientOptions Options { get; } = new()
    {
        FlagPrefix = "",
        Endpoints = [],
        DialTimeout = TimeSpan.FromSeconds(10),
        RequestTimeout = TimeSpan.FromSeconds(20),
        KeepAliveTime = TimeSpan.Zero,
        KeepAliveTimeout = TimeSpan.Zero,
        SkipVerify = false,
        CertFile = "",
        KeyFile = "",
        TrustedCaFile = "",
        User = "",
        Password = "",
    };
}
