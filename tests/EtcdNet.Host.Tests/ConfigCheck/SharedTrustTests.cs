using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.AspNetCore.Configuration;
using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Testing.Certificates;
using Serilog.Core;

namespace EtcdNet.Host.Tests.ConfigCheck;

/// <summary><c>config check</c> warns when a client certificate is also a valid peer certificate.</summary>
public sealed class SharedTrustTests : IDisposable
{
    private const string Warning = "client certificates are also valid peer certificates";
    private readonly TestCertificates _root = new("root");
    private readonly TestCertificates _other = new("other");

    public void Dispose()
    {
        _root.Dispose();
        _other.Dispose();
    }

    [Theory]
    [InlineData("--name=a", true)]
    [InlineData("--peer-cert-allowed-cn=member", false)]
    [InlineData("--peer-cert-allowed-hostname=member", false)]
    [InlineData("--client-cert-allowed-hostname=app", true)]
    public void A_shared_CA_is_reported_unless_peer_names_are_restricted(string flag, bool warns)
    {
        ConfigurationReport report = ConfigurationReport.Of(
            Flags(_root.Authority, _root.Authority, flag), new Dictionary<string, string>(), withDefaults: false);
        Assert.False(report.HasErrors);
        Assert.Equal(warns, report.Findings.Any(finding => finding.Text.StartsWith(
            $"{Warning}, because both ports trust \"{_root.Certificate.Subject}\"", StringComparison.Ordinal)));
    }

    [Fact]
    public void Bundles_that_overlap_are_reported()
    {
        Assert.True(Warns(Bundle(_other.Certificate, _root.Certificate), _root.Authority));
        Assert.True(Warns(_root.Authority, Bundle(_other.Certificate, _root.Certificate)));
        Assert.False(Warns(_root.Authority, _other.Authority));
    }

    [Fact]
    public void Intermediates_are_followed_but_siblings_are_separate()
    {
        using var first = new TestCertificates("first", _root);
        using var second = new TestCertificates("second", _root);
        using var nested = new TestCertificates("nested", first);
        Assert.True(Warns(first.Authority, _root.Authority));
        Assert.True(Warns(_root.Authority, first.Authority));
        Assert.True(Warns(nested.Authority, first.Authority));
        Assert.False(Warns(first.Authority, second.Authority));
        (string chain, string key) = nested.Issue("server");
        Assert.True(Warns(nested.Authority, _root.Authority, $"--cert-file={chain}", $"--key-file={key}"));
    }

    [Fact]
    public void A_CA_that_was_renewed_with_the_same_key_is_the_same_CA()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=renewed", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 old = request.CreateSelfSigned(now.AddDays(-9), now.AddDays(1));
        using X509Certificate2 renewed = request.CreateSelfSigned(now.AddDays(-1), now.AddDays(9));
        Assert.True(Warns(Bundle(old), Bundle(renewed)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void CAs_that_only_share_a_name_are_separate(bool hasKeyIdentifier)
    {
        var wishes = new CertificateWishes { HasKeyIdentifier = hasKeyIdentifier };
        using var namesake = new TestCertificates("root", wishes: wishes);
        using var issued = new TestCertificates("issued", namesake, wishes);
        Assert.False(Warns(namesake.Authority, _root.Authority));
        Assert.False(Warns(issued.Authority, _root.Authority));
    }

    [Fact]
    public void The_system_CAs_count_where_no_trusted_file_is_set()
    {
        Assert.True(Warns("", ""));
        Assert.True(Warns(_root.Authority, ""));
        Assert.True(Warns("", _root.Authority));
        Assert.False(Warns(_other.Authority, ""));
        Assert.False(Warns("", _root.Authority, "--client-cert-auth=false"));
    }

    /// <summary>Checks a configuration on a system whose only CA is <see cref="_root"/>.</summary>
    private bool Warns(string clientCa, string peerCa, params string[] more)
    {
        var loader = new ConfigurationLoader(
            Flags(clientCa, peerCa, more), new Dictionary<string, string>(), Logger.None);
        return SharedTrustRisks.Find(loader.Load(), () => [_root.Certificate])
            .Any(static finding => finding.Text.StartsWith(Warning, StringComparison.Ordinal));
    }

    private FlagValues Flags(string clientCa, string peerCa, params string[] more)
    {
        (string certificate, string key) = _other.Issue("member");
        var values = new FlagValues();
        ArgumentParser.Parse(
        [
            "--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1",
            "--listen-peer-urls=https://127.0.0.1:2", "--initial-advertise-peer-urls=https://127.0.0.1:2",
            $"--cert-file={certificate}", $"--key-file={key}", $"--trusted-ca-file={clientCa}", "--client-cert-auth",
            $"--peer-cert-file={certificate}", $"--peer-key-file={key}", $"--peer-trusted-ca-file={peerCa}",
            "--peer-client-cert-auth", "--name=a", $"--data-dir={_root.At("data")}", .. more,
        ], values);
        return values;
    }

    private string Bundle(params X509Certificate2[] certificates)
    {
        string path = _root.At(Path.GetRandomFileName());
        File.WriteAllLines(path, certificates.Select(static certificate => certificate.ExportCertificatePem()));
        return path;
    }
}
