using System.Net;
using EtcdNet.Operations.Backups.S3;

namespace EtcdNet.Host.Tests.Backups.S3;

/// <summary>Only compares URLs: no request is sent, and the default proxy of the process is not changed.</summary>
public sealed class MetadataProxyBypassTests
{
    private static readonly Uri s_proxy = new("http://127.0.0.1:3128");

    [Theory]
    [InlineData("http://169.254.169.254/latest/api/token", true)]
    [InlineData("http://[fd00:ec2::254]/latest/api/token", true)]
    [InlineData("http://169.254.170.2/v2/credentials", true)]
    [InlineData("http://agent.invalid:8080/other", true)]
    [InlineData("http://agent.invalid:9000/backups", false)]
    [InlineData("https://store.invalid/backups", false)]
    public void Only_credential_services_bypass_the_proxy(string url, bool isBypassed)
    {
        IWebProxy proxy =
            MetadataProxyBypass.Wrap(new WebProxy(s_proxy), null, "not a URL", "http://agent.invalid:8080/credentials");
        Assert.Equal(isBypassed, proxy.IsBypassed(new Uri(url)));
        Assert.Equal(isBypassed ? null : s_proxy, proxy.GetProxy(new Uri(url)));
    }

    [Fact]
    public void A_proxy_is_not_wrapped_twice()
    {
        IWebProxy proxy = MetadataProxyBypass.Wrap(new WebProxy(s_proxy));
        Assert.Same(proxy, MetadataProxyBypass.Wrap(proxy));
    }
}
