using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Tests which certificate chains are accepted.</summary>
public sealed class CertificateChainTests : IDisposable
{
    private const string Unknown = "signed by unknown authority";
    private const string Usage = "incompatible key usage";
    private const string Time = "expired or is not yet valid";
    private const string Weak = "insecure algorithm";

    private readonly TestCertificates _root = new("root");
    private readonly TestCertificates _middle;

    public CertificateChainTests() => _middle = new TestCertificates("middle", _root);

    [Fact]
    public void A_certificate_leads_to_a_trusted_authority()
    {
        Accepted(_root.Issue("a").Certificate, _root.Authority);
        Accepted(_middle.Issue("a").Certificate, _root.Authority);
        Refused(Unknown, _middle.Issue("a", new CertificateWishes { WithIntermediates = false }).Certificate, _root.Authority);
        using var stranger = new TestCertificates("root");
        Refused(Unknown, stranger.Issue("a").Certificate, _root.Authority);
        Refused(Unknown, stranger.Authority, _root.Authority);
    }

    [Fact]
    public void Whatever_is_in_the_bundle_is_trusted_by_itself()
    {
        string certificate = _middle.Issue("a").Certificate;
        Accepted(certificate, _middle.Authority);
        Accepted(_middle.Issue("b", new CertificateWishes { WithIntermediates = false }).Certificate, _middle.Authority);
        Accepted(certificate, certificate);
        Refused(Time, _root.Issue("old", new CertificateWishes { To = DateTimeOffset.UtcNow.AddMinutes(-1) }).Certificate, _root.At("old.pem"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_authority_may_be_replaced_by_one_of_the_same_name(bool hasKeyIdentifier)
    {
        var wishes = new CertificateWishes { HasKeyIdentifier = hasKeyIdentifier };
        using var former = new TestCertificates("same", wishes: wishes);
        using var next = new TestCertificates("same", wishes: wishes);
        using var middle = new TestCertificates("middle", former, wishes);
        using var stranger = new TestCertificates("same", wishes: wishes);
        string bundle = former.At("bundle.pem");
        File.WriteAllText(bundle, File.ReadAllText(next.Authority) + "\n" + File.ReadAllText(former.Authority));
        Accepted(former.Issue("a").Certificate, bundle);
        Accepted(next.Issue("a").Certificate, bundle);
        Accepted(middle.Issue("a").Certificate, bundle);
        Refused(Unknown, stranger.Issue("a").Certificate, bundle);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_authority_may_have_two_issuers(bool isFormerFirst)
    {
        using var former = new TestCertificates("former");
        using var last = new TestCertificates("last", _middle);
        string alone = File.ReadAllText(last.Issue("a", new CertificateWishes { WithIntermediates = false }).Certificate);
        string[] issuers = [File.ReadAllText(last.Authority), former.CrossSign(_middle), File.ReadAllText(former.Authority), File.ReadAllText(_middle.Authority)];
        string file = _root.At("two.pem");
        File.WriteAllText(file, string.Join('\n', [alone, .. isFormerFirst ? issuers : issuers.Reverse()]));
        Accepted(file, _root.Authority);
        Accepted(file, former.Authority);
        using var stranger = new TestCertificates("root");
        Refused(Unknown, file, stranger.Authority);
    }

    [Fact]
    public void Whoever_sends_many_certificates_does_not_keep_the_member_busy()
    {
        // Each CA has the same name as the client's issuer, so each costs a signature check.
        List<TestCertificates> all =
            [.. Enumerable.Range(0, ChainValidator.MaxCandidates).Select(static _ => new TestCertificates("middle"))];
        var wishes = new CertificateWishes { WithIntermediates = false };
        X509Certificate2 caller = Read(_middle.Issue("a", wishes).Certificate)[0];
        X509Certificate2[] decoys = [.. all.Select(static one => one.Certificate)];
        var trusted = TrustStore.Read(_root.Authority);

        Assert.Null(JudgeWith(caller, [.. decoys, _middle.Certificate]));
        // The search starts only if a sent certificate names a trusted issuer. The caller's certificate counts too.
        Assert.Equal($"x509: certificate {Unknown}", JudgeWith(caller, [.. decoys[1..], _root.Certificate]));
        Assert.Contains("limit reached", JudgeWith(caller, [.. decoys, _root.Certificate]), StringComparison.Ordinal);
        all.ForEach(static one => one.Dispose());

        string? JudgeWith(X509Certificate2 leaf, X509Certificate2Collection sent) =>
            CertificateChain.Judge(leaf, sent, trusted, CertificateChain.ClientPurpose)?.Reason;
    }

    [Fact]
    public void Signatures_that_prove_nothing_are_refused()
    {
        using RSA key = RSA.Create(2048);
        Accepted(Sign(X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1)), _root.At("rsa.pem"));
        Accepted(Sign(X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pss)), _root.At("rsa.pem"));
        // The first is RSASSA-PSS with its default hash, SHA-1. Go does not support the last algorithm.
        Refused(Weak, Sign(new Signer(key, HashAlgorithmName.SHA1, RSASignaturePadding.Pss, "300D06092A864886F70D01010A3000")), _root.At("rsa.pem"));
        Refused(Weak, Sign(new Signer(key, HashAlgorithmName.SHA1, RSASignaturePadding.Pkcs1, "300D06092A864886F70D0101050500")), _root.At("rsa.pem"));
        Refused(Weak, Sign(new Signer(key, HashAlgorithmName.SHA3_256, RSASignaturePadding.Pkcs1, "300D060960864801650304030E0500")), _root.At("rsa.pem"));

        string Sign(X509SignatureGenerator signer)
        {
            DateTimeOffset now = DateTimeOffset.UtcNow;
            var authority = new CertificateRequest("O=rsa", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
            authority.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
            File.WriteAllText(_root.At("rsa.pem"), authority.CreateSelfSigned(now.AddHours(-1), now.AddHours(1)).ExportCertificatePem());
            using ECDsa own = ECDsa.Create();
            var request = new CertificateRequest("CN=a", own, HashAlgorithmName.SHA256);
            string file = _root.At("signed.pem");
            File.WriteAllText(file, request.Create(authority.SubjectName, signer, now.AddMinutes(-1), now.AddMinutes(1), [1]).ExportCertificatePem());
            return file;
        }
    }

    [Fact]
    public void A_changed_certificate_is_refused_whichever_authority_is_trusted()
    {
        byte[] data = Read(_middle.Issue("a").Certificate)[0].RawData;
        data[^2] ^= 1;
        string file = _root.At("changed.pem");
        File.WriteAllText(file, $"{PemEncoding.WriteString("CERTIFICATE", data)}\n{File.ReadAllText(_middle.Authority)}");
        Refused(Unknown, file, _middle.Authority);
        Refused(Unknown, file, _root.Authority);
        File.AppendAllText(file, $"\n{File.ReadAllText(_root.Authority)}");
        Refused(Unknown, file, _middle.Authority);
        Refused(Unknown, file, _root.Authority);
    }

    [Fact]
    public void Time_purpose_and_the_right_to_sign_count_in_the_whole_chain()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        var old = new CertificateWishes { From = now.AddDays(-3), To = now.AddDays(-2) };
        Refused(Time, _root.Issue("a", old).Certificate, _root.Authority);
        Refused(Time, _root.Issue("a", new CertificateWishes { From = now.AddDays(1), To = now.AddDays(2) }).Certificate, _root.Authority);
        using (var past = new TestCertificates("past", _root, old))
            Refused(Time, past.Issue("a").Certificate, _root.Authority);

        const string any = "2.5.29.37.0";
        Refused(Usage, _root.Issue("a", new CertificateWishes { Purposes = [CertificateWishes.Server] }).Certificate, _root.Authority);
        Accepted(_root.Issue("a", new CertificateWishes { Purposes = [any] }).Certificate, _root.Authority);
        Accepted(_root.Issue("a", new CertificateWishes { Purposes = [CertificateWishes.Server, CertificateWishes.Client] }).Certificate, _root.Authority);
        using (var servers = new TestCertificates("servers", _root, new CertificateWishes { Purposes = [CertificateWishes.Server] }))
            Refused(Usage, servers.Issue("a").Certificate, _root.Authority);

        using var nobody = new TestCertificates("nobody", _root, new CertificateWishes { MaySign = false });
        Refused("not authorized to sign", nobody.Issue("a").Certificate, _root.Authority);
    }

    [Fact]
    public void Times_are_told_alike_in_every_culture()
    {
        string old = _root.Issue("old", new CertificateWishes { From = DateTimeOffset.UnixEpoch, To = DateTimeOffset.UnixEpoch.AddDays(1) }).Certificate;
        CultureInfo before = CultureInfo.CurrentCulture;
        // An application that embeds a member may use any culture.
        var own = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        own.DateTimeFormat.TimeSeparator = ".";
        CultureInfo.CurrentCulture = own;
        try
        {
            Refused("is after 1970-01-02T00:00:00Z", old, _root.Authority);
        }
        finally
        {
            CultureInfo.CurrentCulture = before;
        }
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("10.0.0.7", true)]
    [InlineData("::ffff:10.0.0.7", true)]
    [InlineData("10.0.0.8", false)]
    [InlineData("10.0.0.8,member.example", true)]
    [InlineData("member.example", true)]
    [InlineData("other.example", false)]
    [InlineData("*.example", true)]
    [InlineData("*.member.example", false)]
    [InlineData("alias.example", true)]
    public async Task The_address_of_a_caller_must_be_among_the_names_of_its_certificate(string names, bool isAccepted)
    {
        var wishes = new CertificateWishes { Names = names.Split(',', StringSplitOptions.RemoveEmptyEntries) };
        X509Certificate2 certificate = Read(_root.Issue("a", wishes).Certificate)[0];
        Refusal? refusal = await CallerAddress.JudgeAsync(certificate, IPAddress.Parse("::ffff:10.0.0.7"), new Names(), CancellationToken.None);
        Assert.Equal(isAccepted, refusal is null);
    }

    [Fact]
    public void Names_are_compared_as_in_Go()
    {
        X509Certificate2 certificate = Read(_root.Issue("a", new CertificateWishes { CommonName = "cn.example", Names = ["*.example", "10.0.0.7", "::ffff:10.0.0.8"] }).Certificate)[0];
        Assert.Equal("cn.example", CertificateNames.CommonName(certificate));
        Assert.True(CertificateNames.Covers(certificate, "a.example"));
        Assert.True(CertificateNames.Covers(certificate, "*.example"));
        Assert.True(CertificateNames.Covers(certificate, "10.0.0.7"));
        Assert.True(CertificateNames.Covers(certificate, "10.0.0.8"));
        Assert.True(CertificateNames.Covers(certificate, "::ffff:10.0.0.7"));
        Assert.False(CertificateNames.Covers(certificate, "a.b.example"));
        Assert.False(CertificateNames.Covers(Read(_root.Issue("a", new CertificateWishes { CommonName = "cn.example", Names = [] }).Certificate)[0], "cn.example"));
    }

    public void Dispose()
    {
        _middle.Dispose();
        _root.Dispose();
    }

    private static void Accepted(string certificate, string authorities) => Assert.Null(Judge(certificate, authorities));

    private static void Refused(string reason, string certificate, string authorities) =>
        Assert.Contains(reason, Judge(certificate, authorities)?.Reason ?? "accepted", StringComparison.Ordinal);

    private static Refusal? Judge(string certificate, string authorities)
    {
        X509Certificate2Collection all = Read(certificate);
        return CertificateChain.Judge(all[0], [.. all.Skip(1)], TrustStore.Read(authorities), CertificateChain.ClientPurpose);
    }

    private static X509Certificate2Collection Read(string file) => [.. PemFile.ReadCertificates(file)];

    /// <summary>Signs with any hash, and declares the given algorithm identifier.</summary>
    private sealed class Signer(RSA key, HashAlgorithmName hash, RSASignaturePadding padding, string algorithm) : X509SignatureGenerator
    {
        public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) => Convert.FromHexString(algorithm);

        public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) => key.SignData(data, hash, padding);

        protected override PublicKey BuildPublicKey() => new(key);
    }

    private sealed class Names : IResolver
    {
        public Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation) => Task.FromResult<string[]>(["member.example."]);

        public Task<IPAddress[]> AddressesAsync(string name, CancellationToken cancellation) =>
            Task.FromResult<IPAddress[]>(name == "alias.example" ? [IPAddress.Parse("10.0.0.7")] : []);
    }
}
