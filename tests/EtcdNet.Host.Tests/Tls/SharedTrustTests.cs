using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Detects when a client certificate is also a valid peer certificate.</summary>
public sealed class SharedTrustTests : IDisposable
{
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
    public void A_shared_CA_is_reported_unless_peer_names_are_restricted(string flag, bool isShared) =>
        Assert.Equal(isShared, IsShared(_root.Authority, _root.Authority, flag));

    [Fact]
    public void Bundles_that_overlap_are_reported()
    {
        Assert.True(IsShared(Bundle(_other.Certificate, _root.Certificate), _root.Authority));
        Assert.True(IsShared(_root.Authority, Bundle(_other.Certificate, _root.Certificate)));
        Assert.False(IsShared(_root.Authority, _other.Authority));
    }

    [Fact]
    public void Intermediates_are_followed_but_siblings_are_separate()
    {
        using var first = new TestCertificates("first", _root);
        using var second = new TestCertificates("second", _root);
        using var nested = new TestCertificates("nested", first);
        Assert.True(IsShared(first.Authority, _root.Authority));
        Assert.True(IsShared(_root.Authority, first.Authority));
        Assert.True(IsShared(nested.Authority, first.Authority));
        Assert.False(IsShared(first.Authority, second.Authority));
        (string chain, string key) = nested.Issue("server");
        Assert.True(IsShared(nested.Authority, _root.Authority, $"--cert-file={chain}", $"--key-file={key}"));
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
        Assert.True(IsShared(Bundle(old), Bundle(renewed)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void CAs_that_only_share_a_name_are_separate(bool hasKeyIdentifier)
    {
        var wishes = new CertificateWishes { HasKeyIdentifier = hasKeyIdentifier };
        using var namesake = new TestCertificates("root", wishes: wishes);
        using var issued = new TestCertificates("issued", namesake, wishes);
        Assert.False(IsShared(namesake.Authority, _root.Authority));
        Assert.False(IsShared(issued.Authority, _root.Authority));
    }

    [Fact]
    public void A_file_that_cannot_be_read_counts_as_shared()
    {
        Assert.True(IsShared(_root.At("missing"), _other.Authority));
        Assert.True(IsShared(_root.Authority, _other.At("missing")));
        Assert.False(IsShared("", _root.Authority, "--client-cert-auth=false"));
    }

    private bool IsShared(string clientCa, string peerCa, params string[] more) => SharedTrust.Exists(
        new ConfigurationLoader(Flags(clientCa, peerCa, more), new Dictionary<string, string>(), Logger.None).Load());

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
