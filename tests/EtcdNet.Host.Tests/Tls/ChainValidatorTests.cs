using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;
using EtcdNet.Tls.Validation;
using Org.BouncyCastle.Asn1;
using Org.BouncyCastle.Crypto.Operators;
using Org.BouncyCastle.Crypto.Parameters;
using X509Name = Org.BouncyCastle.Asn1.X509.X509Name;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Time, damaged input and messages. The rules are compared with etcd in the conformance tests.</summary>
public sealed class ChainValidatorTests : IDisposable
{
    private readonly TestCertificates _root = new("root");

    public void Dispose() => _root.Dispose();

    [Fact]
    public void A_trusted_intermediate_is_valid_from_its_first_to_its_last_second()
    {
        DateTimeOffset from = DateTimeOffset.FromUnixTimeSeconds(2_000_000_000), to = from.AddDays(1);
        using var intermediate = new TestCertificates("middle", _root, new CertificateWishes { From = from, To = to });
        X509Certificate2 leaf = Issue(intermediate, new() { From = from.AddDays(-9), To = to.AddDays(9) });
        ILookup<string, ParsedCertificate> trusted = TrustStore.Read(intermediate.Authority).Pool;

        Assert.Null(At(from));
        Assert.Null(At(to));
        Assert.EndsWith("is before 2033-05-18T03:33:20Z", At(from.AddSeconds(-1))?.Reason, StringComparison.Ordinal);
        Assert.EndsWith("is after 2033-05-19T03:33:20Z", At(to.AddSeconds(1))?.Reason, StringComparison.Ordinal);
        Assert.Equal("O=middle", At(to.AddSeconds(1))?.Certificate.Subject);

        ChainError? At(DateTimeOffset now) =>
            ChainValidator.Validate(leaf, [], trusted, CertificateChain.ClientPurpose, now.UtcDateTime);
    }

    [Fact]
    public void A_chain_with_any_changed_byte_is_rejected_without_an_exception()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        using var intermediate = new TestCertificates("middle", _root);
        var wishes = new CertificateWishes { Names = ["a.test", "10.0.0.1"], Purposes = [CertificateWishes.Client] };
        byte[][] original = [Issue(intermediate, wishes).RawData, intermediate.Certificate.RawData];
        var trusted = TrustStore.Read(_root.Authority);
        Assert.Null(Validate(Load(original)!));

        int validated = 0;
        for (int round = 0; round < 1000; round++)
        {
            byte[][] changed = [[.. original[0]], [.. original[1]]];
            byte[] target = changed[random.Next(2)];
            int offset = random.Next(target.Length);
            target[offset] ^= (byte)random.Next(1, 256);
            if (Load(changed) is not { } chain)
                continue;
            validated++;
            Assert.True(Validate(chain) is not null, $"seed {seed}, round {round}: byte {offset} was changed");
        }
        Assert.InRange(validated, 300, 1000);

        Refusal? Validate(X509Certificate2[] chain) =>
            CertificateChain.Judge(chain[0], [chain[1]], trusted, CertificateChain.ClientPurpose);
    }

    [Fact]
    public void The_length_of_a_path_is_limited()
    {
        var trusted = TrustStore.Read(_root.Authority);
        List<TestCertificates> cas = [_root];
        while (cas.Count <= ChainValidator.MaxPathLength)
            cas.Add(new TestCertificates($"level {cas.Count}", cas[^1]));

        Assert.Null(Judge(cas[^2]));
        Assert.EndsWith("the chain is too long", Judge(cas[^1]), StringComparison.Ordinal);
        cas[1..].ForEach(static ca => ca.Dispose());

        string? Judge(TestCertificates issuer) => CertificateChain.Judge(
            Issue(issuer, new()), [.. cas.Select(static ca => ca.Certificate)], trusted, CertificateChain.ClientPurpose)
            ?.Reason;
    }

    [Theory]
    [InlineData("2.5.29.14")]
    [InlineData("2.5.29.15")]
    [InlineData("2.5.29.19")]
    [InlineData("2.5.29.35")]
    [InlineData("2.5.29.37")]
    public void A_deeply_nested_extension_does_not_overflow_the_stack(string oid)
    {
        const int Depth = 24_000;
        byte[] nested =
            [.. Enumerable.Repeat<byte[]>([0x30, 0x80], Depth).SelectMany(static tag => tag), .. new byte[2 * Depth]];
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509Extension(oid, nested, critical: false));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 sent = request.Create(
            request.SubjectName, X509SignatureGenerator.CreateForECDsa(key), now, now.AddDays(1), [1]);

        Refusal? refusal =
            CertificateChain.Judge(sent, [], TrustStore.Read(_root.Authority), CertificateChain.ClientPurpose);
        Assert.StartsWith("x509: malformed certificate", refusal?.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void The_path_builder_compares_only_short_names()
    {
        var name = new X500DistinguishedName($"CN={new string('a', 40_000)}");
        ParsedCertificate parsed = ParsedCertificate.Parse(Issue(_root, new() { Subject = name }), out _)!;
        Assert.InRange(parsed.SubjectDN.GetEncoded().Length, 1, 100);
        Assert.InRange(parsed.IssuerDN.GetEncoded().Length, 1, 100);
    }

    [Fact]
    public void An_authority_key_identifier_may_have_a_serial_number_without_an_issuer()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509Extension("2.5.29.35", [0x30, 6, 0x80, 1, 7, 0x82, 1, 1], false));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 certificate = request.Create(
            request.SubjectName, X509SignatureGenerator.CreateForECDsa(key), now, now.AddDays(1), [1]);
        Assert.Equal([7], ParsedCertificate.Parse(certificate, out _)?.AuthorityKeyId);
    }

    [Fact]
    public void Names_may_be_longer_than_X520_allows()
    {
        var subject = new X500DistinguishedName($"CN=system:node:{new string('a', 200)}, O=system:nodes");
        Assert.Null(CertificateChain.Judge(
            Issue(_root, new() { Subject = subject }), [], TrustStore.Read(_root.Authority),
            CertificateChain.ClientPurpose));
    }

    [Fact]
    public void Names_may_be_empty_as_with_the_self_signed_issuer_of_cert_manager()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256), own = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X509Certificate2 ca = Sign("", key, isCa: true), pinned = Sign("", key, isCa: false);

        Assert.Null(Judge(pinned, pinned));
        Assert.Null(Judge(Sign("", own, isCa: false), ca));
        Assert.Null(Judge(Sign("CN=a", own, isCa: false), ca));
        Assert.NotNull(Judge(Sign("CN=a", own, isCa: false), Sign("CN=empty", key, isCa: true)));

        static Refusal? Judge(X509Certificate2 leaf, X509Certificate2 trusted) =>
            CertificateChain.Judge(leaf, [], new TrustStore([trusted]), CertificateChain.ClientPurpose);

        X509Certificate2 Sign(string subject, ECDsa holder, bool isCa)
        {
            var request = new CertificateRequest(subject, holder, HashAlgorithmName.SHA256);
            var names = new SubjectAlternativeNameBuilder();
            names.AddDnsName("a.test");
            request.CertificateExtensions.Add(names.Build(critical: true));
            request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, false, 0, critical: true));
            DateTimeOffset now = DateTimeOffset.UtcNow;
            return request.Create(
                new X500DistinguishedName(""), X509SignatureGenerator.CreateForECDsa(key), now.AddHours(-1),
                now.AddHours(1), [1]);
        }
    }

    [Theory]
    [InlineData(CertificateWishes.Client, true)]
    [InlineData(CertificateWishes.Server, false)]
    public void A_namesake_of_an_Ed25519_CA_does_not_vouch_for_its_certificates(string purpose, bool isAccepted)
    {
        var key = new Ed25519PrivateKeyParameters(RandomNumberGenerator.GetBytes(32));
        X509Certificate2 ca = Sign("O=root", new X509BasicConstraintsExtension(true, false, 0, critical: true));
        X509Certificate2 leaf = Sign("CN=a", new X509EnhancedKeyUsageExtension([new Oid(purpose)], critical: false));

        Assert.Equal(isAccepted, Accepts(new TrustStore([ca, _root.Certificate])));
        Assert.Equal(isAccepted, Accepts(new TrustStore([_root.Certificate, ca])));

        bool Accepts(TrustStore trusted) =>
            CertificateChain.Judge(leaf, [], trusted, CertificateChain.ClientPurpose) is null;

        X509Certificate2 Sign(string subject, X509Extension extension)
        {
            var generator = new Org.BouncyCastle.X509.X509V3CertificateGenerator();
            generator.SetSerialNumber(Org.BouncyCastle.Math.BigInteger.One);
            generator.SetSubjectDN(X509Name.GetInstance(new X500DistinguishedName(subject).RawData));
            generator.SetIssuerDN(X509Name.GetInstance(_root.Certificate.SubjectName.RawData));
            generator.SetNotBefore(DateTime.UtcNow.AddHours(-1));
            generator.SetNotAfter(DateTime.UtcNow.AddHours(1));
            generator.SetPublicKey(key.GeneratePublicKey());
            generator.AddExtension(
                extension.Oid!.Value, extension.Critical, Asn1Object.FromByteArray(extension.RawData));
            return X509CertificateLoader.LoadCertificate(
                generator.Generate(new Asn1SignatureFactory("Ed25519", key)).GetEncoded());
        }
    }

    [Fact]
    public void Without_a_trusted_file_only_the_CAs_of_the_system_are_trusted()
    {
        DateTime now = DateTime.Now;
        X509Certificate2 known = TrustStore.OfSystem.All.First(ca => ca.NotAfter > now.AddDays(1));

        Assert.Null(CertificateChain.Judge(known, [], trusted: null, CertificateChain.ServerPurpose));
        X509Certificate2 unknown = Issue(_root, new());
        Assert.Equal(
            "x509: certificate signed by unknown authority",
            CertificateChain.Judge(unknown, [_root.Certificate], null, CertificateChain.ServerPurpose)?.Reason);
    }

    [Theory]
    [InlineData("DNS:127.0.0.1", "127.0.0.1", "has 127.0.0.1 as a DNS SAN, but an address must be an IP SAN")]
    [InlineData("DNS:a.test", "10.0.0.1", "for 10.0.0.1 because it doesn't contain any IP SANs")]
    [InlineData("DNS:a.test IP:10.0.0.2", "10.0.0.1", "is valid for 10.0.0.2, not 10.0.0.1")]
    [InlineData("DNS:a.test IP:10.0.0.2", "b.test", "is valid for a.test, not b.test")]
    [InlineData("IP:10.0.0.2", "b.test", "is not valid for any names, but wanted to match b.test")]
    [InlineData("IP:0.0.0.1", "1", "is not valid for any names, but wanted to match 1")]
    [InlineData("IP:10.0.0.2", "cn.test", "relies on legacy Common Name field, use SANs instead")]
    public void A_name_mismatch_names_its_cause(string names, string host, string expected)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=cn.test", key, HashAlgorithmName.SHA256);
        var builder = new SubjectAlternativeNameBuilder();
        foreach (string name in names.Split(' '))
        {
            if (name.StartsWith("IP:", StringComparison.Ordinal))
                builder.AddIpAddress(System.Net.IPAddress.Parse(name[3..]));
            else
                builder.AddDnsName(name[4..]);
        }
        request.CertificateExtensions.Add(builder.Build());
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 certificate = request.CreateSelfSigned(now, now.AddDays(1));

        Assert.False(CertificateNames.Covers(certificate, host));
        Assert.EndsWith(expected, CertificateNames.DescribeMismatch(certificate, host), StringComparison.Ordinal);
    }

    private static X509Certificate2 Issue(TestCertificates ca, CertificateWishes wishes) =>
        PemFile.ReadCertificates(ca.Issue("leaf", wishes).Certificate)[0];

    /// <summary>Null if the TLS library cannot load the bytes, in which case validation is never called.</summary>
    private static X509Certificate2[]? Load(byte[][] chain)
    {
        try
        {
            return [.. chain.Select(static bytes => X509CertificateLoader.LoadCertificate(bytes))];
        }
        catch (CryptographicException)
        {
            return null;
        }
    }
}
