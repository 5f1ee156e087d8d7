using System.Buffers.Binary;
using System.Net;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using static EtcdNet.Host.Tests.Client.ClientFailoverTests;

namespace EtcdNet.Host.Tests.Client;

/// <summary>Tests from which revision the package's watches resume, against a mock member.</summary>
public sealed class WatchProgressTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(2);

    [Theory]
    [InlineData("3.5.13", "0 11 21")]
    [InlineData("3.5.12", "0 11")]
    public async Task Only_progress_that_cannot_overtake_events_gets_a_watch_past_a_compaction(
        string version, string expected)
    {
        bool isOrdered = version == "3.5.13";
        List<long> starts = [];
        using var statusCalls = new SemaphoreSlim(0);
        await using WebApplication member = await ServeAsync(version, statusCalls, async context =>
        {
            starts.Add((await ReceiveAsync(context)).CreateRequest.StartRevision);
            await SendAsync(context, Created(starts.Count == 1 ? 10 : 30));
            if (starts.Count == 1)
            {
                // The first call is that of the dialer.
                Assert.True(await statusCalls.WaitAsync(s_limit) && await statusCalls.WaitAsync(s_limit));
                if (isOrdered)
                    Assert.NotNull((await ReceiveAsync(context)).ProgressRequest);
                await SendAsync(context, new WatchResponse { Header = new() { Revision = 20 }, WatchId = -1 });
            }
            else
            {
                await SendAsync(context, starts[^1] < 15 ? new WatchResponse { CompactRevision = 15 } : Events(25));
            }
        });
        await using EtcdClient client = ClientOf(member);
        await using var changes = client.WatchKeyAsync("k").GetAsyncEnumerator();
        Task<bool> next = changes.MoveNextAsync().AsTask().WaitAsync(s_limit);
        if (isOrdered)
            Assert.Equal((true, 25), (await next, changes.Current.Revision));
        else
            await Assert.ThrowsAsync<CompactedException>(() => next);
        Assert.Equal(expected, string.Join(' ', starts));
    }

    [Fact]
    public async Task A_member_that_is_behind_is_not_taken_for_a_restore_and_repeats_nothing()
    {
        using var statusCalls = new SemaphoreSlim(0);
        await using WebApplication member = await ServeAsync("3.5.30", statusCalls, static async context =>
        {
            if (context.Request.Path == "/etcdserverpb.KV/Range")
            {
                await SendAsync(context, new RangeResponse { Header = new() { Revision = 10 } });
                return;
            }
            foreach (WatchResponse response in (WatchResponse[])[Created(5), Events(9), Events(10, 11)])
                await SendAsync(context, response);
        });
        await using EtcdClient client = ClientOf(member);
        await using var changes = client.WatchKeyAsync("k", 11).GetAsyncEnumerator();
        Assert.Equal((true, 11), (await changes.MoveNextAsync().AsTask().WaitAsync(s_limit), changes.Current.Revision));
    }

    private static WatchResponse Created(long revision) =>
        new() { Header = new() { Revision = revision }, Created = true };

    private static WatchResponse Events(params long[] revisions) => new()
    {
        Events =
        {
            revisions.Select(static revision =>
                new Event { Kv = new() { Key = ByteString.CopyFromUtf8("k"), ModRevision = revision } }),
        },
    };

    private static EtcdClient ClientOf(WebApplication member) =>
        new(new EtcdClientOptions { Endpoints = [.. member.Urls], DialTimeout = s_limit, RequestTimeout = s_limit });

    private static async Task<WatchRequest> ReceiveAsync(HttpContext context)
    {
        byte[] prefix = new byte[5];
        await context.Request.Body.ReadExactlyAsync(prefix);
        byte[] request = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
        await context.Request.Body.ReadExactlyAsync(request);
        return WatchRequest.Parser.ParseFrom(request);
    }

    /// <summary>Starts a member that reports a version, and ends every other call once it has been handled.</summary>
    private static async Task<WebApplication> ServeAsync(
        string version, SemaphoreSlim statusCalls, RequestDelegate handle)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(static options =>
        {
            options.Limits.MinRequestBodyDataRate = null;
            options.Listen(IPAddress.Loopback, 0, static listener => listener.Protocols = HttpProtocols.Http2);
        });
        WebApplication mock = builder.Build();
        mock.Run(async context =>
        {
            context.Response.ContentType = "application/grpc";
            bool isStatus = context.Request.Path == "/etcdserverpb.Maintenance/Status";
            await (isStatus ? SendAsync(context, new StatusResponse { Version = version }) : handle(context));
            End(context, "0", "");
            if (isStatus)
                statusCalls.Release();
        });
        await mock.StartAsync();
        return mock;
    }
}
