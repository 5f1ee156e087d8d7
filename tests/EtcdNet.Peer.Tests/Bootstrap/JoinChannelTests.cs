using System.Net;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace EtcdNet.Peer.Tests.Bootstrap;

/// <summary>Tests that both ends of a join request authenticate each other.</summary>
public sealed class JoinChannelTests
{
    private const string Token = "the token of this test", Proof = "X-Etcdnet-Join-Proof";

    private readonly JoinCard _card = new() { Name = "a", PeerUrls = { "http://127.0.0.1:1" } };
    private int _accepted;

    [Theory]
    [InlineData(Token, Token, "")]
    [InlineData(Token, "another token", "do not have the same")]
    [InlineData(Token, null, "do not have the same")]
    [InlineData(null, null, "without TLS")]
    public async Task Only_equal_tokens_are_accepted(string? sender, string? receiver, string error)
    {
        JoinResponse response = await ExchangeAsync(sender, context => EchoAsync(receiver, context));

        Assert.Contains(error, response.Error, StringComparison.Ordinal);
        Assert.Equal(error.Length == 0 ? (_card, 1) : (null, 0), (response.Card, _accepted));
    }

    [Fact]
    public async Task Without_a_token_a_plaintext_listener_accepts_nobody()
    {
        await ExchangeAsync(Token, context =>
        {
            context.Request.Headers[Proof] = "certificate";
            return EchoAsync(null, context);
        });
        Assert.Equal(0, _accepted);
    }

    [Fact]
    public async Task A_changed_card_is_rejected()
    {
        await ExchangeAsync(Token, context =>
        {
            context.Request.Body = new MemoryStream(new JoinCard(_card) { Name = "b" }.ToByteArray());
            return EchoAsync(Token, context);
        });
        Assert.Equal(0, _accepted);
    }

    [Fact]
    public async Task An_earlier_response_or_the_request_is_not_accepted_as_the_response()
    {
        StringValues earlier = default;
        Assert.NotNull((await ExchangeAsync(Token, async context =>
        {
            await EchoAsync(Token, context);
            earlier = context.Response.Headers[Proof];
        })).Card);

        foreach (bool reflects in new[] { false, true })
        {
            Assert.Null((await ExchangeAsync(Token, context =>
            {
                context.Response.Headers[Proof] = reflects ? context.Request.Headers[Proof] : earlier;
                return context.Request.Body.CopyToAsync(context.Response.Body);
            })).Card);
        }
    }

    [Fact]
    public async Task A_URL_that_etcd_could_not_apply_is_rejected()
    {
        _card.PeerUrls[0] = "http://127.0.0.1/path";
        Assert.Equal("HTTP status 400", (await ExchangeAsync(Token, context => EchoAsync(Token, context))).Error);
    }

    private static JoinChannel NewChannel(string? token) =>
        new(new SocketsHttpHandler { UseProxy = false }, TimeSpan.FromMinutes(1), () => token);

    private async Task EchoAsync(string? token, HttpContext context)
    {
        using JoinChannel channel = NewChannel(token);
        await channel.HandleAsync(context, (card, _) =>
        {
            _accepted++;
            return Task.FromResult<JoinCard?>(card);
        });
    }

    private async Task<JoinResponse> ExchangeAsync(string? token, RequestDelegate handler)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(static kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication server = builder.Build();
        server.Run(handler);
        await server.StartAsync();
        using JoinChannel channel = NewChannel(token);
        JoinResponse[] responses = await channel.ExchangeAsync(server.Urls, _card, CancellationToken.None);
        await server.StopAsync();
        return Assert.Single(responses);
    }
}
