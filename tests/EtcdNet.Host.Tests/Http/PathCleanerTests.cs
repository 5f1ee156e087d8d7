using EtcdNet.Api.Http;

namespace EtcdNet.Host.Tests.Http;

/// <summary>Tests paths that Go's HTTP server cleans. The expected values were recorded from etcd 3.5.30.</summary>
public sealed class PathCleanerTests
{
    [Theory]
    [InlineData("/v3/kv/%2e%2e/auth/status", "/v3/auth/status")]
    [InlineData("/v3/kv/../auth/status", "/v3/auth/status")]
    [InlineData("/v3/kv/./range", "/v3/kv/range")]
    [InlineData("/v3/kv/%2e/range", "/v3/kv/range")]
    [InlineData("/v3/kv//range", "/v3/kv/range")]
    [InlineData("//metrics?a=/../b", "/metrics?a=/../b")]
    [InlineData("/../../version", "/version")]
    [InlineData("/v3/..", "/")]
    [InlineData("/v3/kv/../", "/v3/")]
    [InlineData("//evil.example//", "/evil.example/")]
    [InlineData("/%5cevil.example//%0d%0ax", "/%5Cevil.example/%0D%0Ax")]
    [InlineData("http://127.0.0.1/v3/kv/%2E%2E/auth/status", "/v3/auth/status")]
    public void A_longer_way_leads_to_the_shortest(string target, string place) => Assert.Equal(place, PathCleaner.Of(target));

    [Theory]
    [InlineData("/v3/kv/range")]
    [InlineData("/v3/kv/%72ange")]
    [InlineData("/v3/kv/range/")]
    [InlineData("/v3/...")]
    [InlineData("/.well-known")]
    [InlineData("/")]
    [InlineData("/a?b=//c/../%2e")]
    [InlineData("http://127.0.0.1/v3/kv/range")]
    [InlineData("http://127.0.0.1")]
    [InlineData("*")]
    [InlineData("")]
    public void The_shortest_way_is_served(string target) => Assert.Null(PathCleaner.Of(target));
}
