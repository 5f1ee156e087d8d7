using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using EtcdNet.Api.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Host.Tests.Http;

/// <summary>Tests that a page from another origin cannot use a browser's client certificate.</summary>
public sealed class CertificateOriginTests
{
    private const string Browser = "Mozilla/5.0";
    private const string Foreign = "https://other.example";

    [Theory]
    [InlineData(Foreign, Browser, null, "*", true)]
    [InlineData(Foreign, "custom", "cross-site", "*", true)]
    [InlineData(Foreign, Browser, "cross-site", "https://listed.example", true)]
    [InlineData("null", Browser, "cross-site", "*", true)]
    [InlineData("*", Browser, null, "*", true)]
    [InlineData("http://node1.example:2379", Browser, null, "*", true)]
    [InlineData("https://node1.example", Browser, "same-site", "*", true)]
    [InlineData("https://node1.example:2379", Browser, "same-origin", "*", false)]
    [InlineData(Foreign, Browser, "cross-site", Foreign, false)]
    [InlineData(Foreign, Browser, "cross-site", "*," + Foreign, false)]
    [InlineData(Foreign, "Go-http-client/1.1", null, "*", false)]
    [InlineData(null, Browser, "none", "*", false)]
    public async Task A_browser_may_use_its_certificate_only_for_the_same_or_a_listed_origin(
        string? origin, string agent, string? site, string cors, bool isRejected)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=alice", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        var access = new AccessControl(new HashSet<string>(cors.Split(',')), new HashSet<string> { "*" });
        using var body = new MemoryStream();
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(body));
        context.Request.Method = "GET";
        context.Request.Scheme = "https";
        context.Request.Headers.Host = "node1.example:2379";
        context.Request.Headers.Origin = origin;
        context.Request.Headers.UserAgent = agent;
        if (site is not null)
            context.Request.Headers["Sec-Fetch-Site"] = site;
        if (cors.StartsWith('*'))
            Assert.False(access.TryRespond(context), "a request without a certificate was rejected");

        context.Connection.ClientCertificate = certificate;
        Assert.Equal(isRejected, access.TryRespond(context));

        await context.Response.BodyWriter.FlushAsync();
        Assert.Equal(isRejected ? 403 : 200, context.Response.StatusCode);
        Assert.Equal(isRejected, Encoding.UTF8.GetString(body.ToArray()).Contains("--cors", StringComparison.Ordinal));
    }
}
