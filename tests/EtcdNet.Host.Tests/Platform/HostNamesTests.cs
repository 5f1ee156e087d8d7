using System.Net;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Platform;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>Checks that all host names of an address are considered.</summary>
public sealed class HostNamesTests
{
    private static readonly IPAddress _address = IPAddress.Parse("10.0.0.7");

    [Fact]
    public void All_names_of_a_hosts_file_count_whatever_the_line_looks_like()
    {
        string[] lines = ["# 10.0.0.7 no.test", "10.0.0.8 other.test", "", "10.0.0.7", "  10.0.0.7\ta.test  b.test # c.test", "10.0.0.7 d.test.\r", "::1 localhost"];
        Assert.Equal(["a.test", "b.test", "d.test"], HostNames.InFile(lines, _address));
        Assert.Equal(["localhost"], HostNames.InFile(lines, IPAddress.IPv6Loopback));
        Assert.Equal([_address], HostNames.InFile(lines, "B.test."));
        Assert.Empty(HostNames.InFile(lines, "c.test"));
    }

    [Theory]
    [InlineData("*.example.test", true)]
    [InlineData("*.absent.test", false)]
    public async Task A_wildcard_may_cover_any_of_the_names_of_a_caller(string wildcard, bool isAccepted)
    {
        using var authority = new TestCertificates();
        using X509Certificate2 certificate = X509Certificate2.CreateFromPem(
            await File.ReadAllTextAsync(authority.Issue("member", new CertificateWishes { Names = [wildcard] }).Certificate));
        Refusal? refusal = await CallerAddress.JudgeAsync(certificate, _address, new Zone(), CancellationToken.None);
        Assert.Equal(isAccepted, refusal is null);
    }

    private sealed class Zone : IResolver
    {
        public Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation) =>
            Task.FromResult<string[]>(["first.other.test", "second.example.test"]);

        public Task<IPAddress[]> AddressesAsync(string name, CancellationToken cancellation) => Task.FromResult<IPAddress[]>([]);
    }
}
