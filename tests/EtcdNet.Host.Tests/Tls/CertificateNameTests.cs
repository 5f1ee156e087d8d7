using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Tests how a user name is derived from a client certificate.</summary>
public sealed class CertificateNameTests
{
    [Theory]
    [InlineData("CN=bob", "bob")]
    [InlineData("O=root, CN=bob, C=DE", "bob")]
    [InlineData("CN=\"bob, CN=root\"", "bob, CN=root")]
    [InlineData("O=\"x, CN=root\"", "")]
    [InlineData("O=root", "")]
    [InlineData("", "")]
    public void It_is_the_common_name_and_nothing_that_looks_like_one(string subject, string user)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal(user, CertificateNames.CommonName(certificate));
    }

    [Fact]
    public void Of_several_the_last_one_counts_as_in_Go()
    {
        var name = new X500DistinguishedNameBuilder();
        name.AddCommonName("first");
        name.AddCommonName("second");
        byte[] encoded = name.Build().RawData;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest(new X500DistinguishedName(encoded), key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        string[] inOrder = [.. certificate.SubjectName.EnumerateRelativeDistinguishedNames(reversed: false).Select(static part => part.GetSingleElementValue()!)];
        Assert.Equal(inOrder[^1], CertificateNames.CommonName(certificate));
    }
}
