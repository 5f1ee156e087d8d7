using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using EtcdNet.Testing.Certificates;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Tests loading certificates and keys in the common file formats.</summary>
public sealed class IdentityTests : IDisposable
{
    private readonly TestCertificates _root = new();

    public static TheoryData<string> KeyForms => ["pkcs8", "older", "older, called PKCS#8", "parameters before it", "text and windows line ends"];

    [Theory]
    [MemberData(nameof(KeyForms))]
    public void Keys_are_read_in_every_form(string form)
    {
        foreach (bool isRsa in new[] { true, false })
        {
            (string certificate, string key) = _root.Issue("server", new CertificateWishes { IsRsa = isRsa });
            using AsymmetricAlgorithm algorithm = isRsa ? RSA.Create() : ECDsa.Create();
            algorithm.ImportFromPem(File.ReadAllText(key));
            string pkcs8 = algorithm.ExportPkcs8PrivateKeyPem();
            string older = algorithm is RSA rsa ? rsa.ExportRSAPrivateKeyPem() : ((ECDsa)algorithm).ExportECPrivateKeyPem();
            File.WriteAllText(key, form switch
            {
                "older" => older,
                "older, called PKCS#8" => older.Replace("RSA PRIVATE", "PRIVATE", StringComparison.Ordinal).Replace("EC PRIVATE", "PRIVATE", StringComparison.Ordinal),
                "parameters before it" => $"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n{older}",
                "text and windows line ends" => $"\uFEFFBag Attributes\n    friendlyName: é\n# comment\n\n{pkcs8}\n\nthe end".Replace("\n", "\r\n", StringComparison.Ordinal),
                _ => pkcs8,
            });
            Assert.True(Identity.Read(certificate, key).Context.TargetCertificate.HasPrivateKey);
        }
    }

    [Fact]
    public void The_certificate_of_the_key_is_found_in_any_order_and_the_others_lead_to_the_authority()
    {
        using var middle = new TestCertificates("middle", _root);
        (string certificate, string key) = middle.Issue("server");
        string[] pem = [File.ReadAllText(middle.Authority), File.ReadAllText(_root.Authority), File.ReadAllText(certificate), File.ReadAllText(key)];
        File.WriteAllText(certificate, string.Join("\nCertificate:\n    Data: Version: 3\n", pem));
        Identity identity = Identity.Read(certificate, certificate);
        Assert.Equal("CN=server", identity.Context.TargetCertificate.Subject);
        Assert.Contains(identity.Context.IntermediateCertificates, static other => other.Subject == "O=middle");
    }

    [Fact]
    public void What_cannot_be_used_is_named_with_its_cause()
    {
        (string certificate, string key) = _root.Issue("server");
        (string other, string otherKey) = _root.Issue("other", new CertificateWishes { IsRsa = true });
        string text = _root.At("text");
        File.WriteAllText(text, "nothing here\n");
        string locked = _root.At("locked");
        using (ECDsa ec = ECDsa.Create())
            File.WriteAllText(locked, ec.ExportEncryptedPkcs8PrivateKeyPem("secret", new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1)));
        string damaged = _root.At("damaged");
        File.WriteAllText(damaged, PemEncoding.WriteString("CERTIFICATE", [0x30, 0x03, 1, 2, 3]));

        Refused("open /nonexistent: no such file or directory", "/nonexistent", key);
        Refused($"{text}: the file contains no PEM certificate", text, key);
        Refused($"{key}: the file contains a private key and no certificate; the files may have been switched", key, certificate);
        Refused($"{text}: the file contains no unencrypted PEM private key", certificate, text);
        Refused($"{locked}: the private key is encrypted; store it without a password", certificate, locked);
        Refused($"{otherKey}: the private key does not match the public key of {certificate}, or is damaged", certificate, otherKey);
        Refused($"{key}: the private key does not match the public key of {other}, or is damaged", other, key);
        Refused($"{damaged}: malformed certificate", damaged, key);

        static void Refused(string message, string certificate, string key) =>
            Assert.StartsWith(message, Assert.Throws<TlsFileException>(() => Identity.Read(certificate, key)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Revocation_lists_are_read_as_pem_and_as_der(bool isPem)
    {
        string[] revoked = [_root.Issue("a").Certificate, _root.Issue("b").Certificate];
        string list = _root.Revoke(revoked);
        if (!isPem)
            File.WriteAllBytes(list, Pem.Blocks(File.ReadAllBytes(list))[0].Data);
        RevocationList read = RevocationList.Read(list);
        Assert.All(revoked, file => Assert.True(read.Has(Load(file))));
        Assert.False(read.Has(Load(_root.Issue("c").Certificate)));
        Assert.False(RevocationList.Read(_root.Revoke()).Has(Load(revoked[0])));
    }

    [Fact]
    public void What_is_no_revocation_list_is_refused()
    {
        string file = _root.At("list");
        File.WriteAllText(file, "nothing");
        Assert.Contains("not a valid CRL", Assert.Throws<TlsFileException>(() => RevocationList.Read(file)).Message, StringComparison.Ordinal);
        Assert.Contains("the file contains no CRL", Assert.Throws<TlsFileException>(() => RevocationList.Read(_root.Authority)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Joined_revocation_lists_all_apply()
    {
        (string a, string b) = (_root.Issue("a").Certificate, _root.Issue("b").Certificate);
        byte[][] lists = [File.ReadAllBytes(_root.Revoke(a)), File.ReadAllBytes(_root.Revoke(b))];
        byte[][] binary = Array.ConvertAll(lists, static list => Pem.Blocks(list)[0].Data);
        Assert.Equal(2, Read([.. lists[0], .. lists[1]]).Serials.Count);
        Assert.Equal(2, Read([.. binary[0], .. binary[1]]).Serials.Count);
        Assert.Equal(2, Read([.. binary[0], 10, .. binary[1], 10]).Serials.Count);
        Assert.Throws<TlsFileException>(() => Read([.. binary[0], .. binary[1][..^1]]));
        Assert.Throws<TlsFileException>(() => Read([.. binary[0], 10, .. lists[1]]));
        Assert.Throws<TlsFileException>(() => Read([.. lists[0], 10, .. binary[1]]));
        Assert.Throws<TlsFileException>(() => Read(_root.Certificate.RawData));

        RevocationList Read(byte[] file)
        {
            File.WriteAllBytes(_root.At("joined"), file);
            return RevocationList.Read(_root.At("joined"));
        }
    }

    [Fact]
    public void A_block_that_would_have_no_effect_is_an_error()
    {
        (string certificate, string key) = _root.Issue("server");
        (string otherKey, string list) = (_root.Issue("other").Key, _root.Revoke());
        Refused("X509 CRL block has no effect", TrustStore.Read, _root.Authority, list);
        Refused("PRIVATE KEY block has no effect", TrustStore.Read, _root.Authority, key);
        Refused("CERTIFICATE block has no effect", RevocationList.Read, list, certificate);
        Refused("X509 CRL block has no effect", file => Identity.Read(file, key), certificate, list);
        Refused("the private key is not that of", file => Identity.Read(file, key), certificate, otherKey);
        Refused("PRIVATE KEY block has no effect", file => Identity.Read(certificate, file), key, otherKey);

        void Refused(string cause, Func<string, object> read, params string[] parts)
        {
            string file = _root.At("joined");
            File.WriteAllText(file, string.Concat(parts.Select(File.ReadAllText)));
            string message = Assert.Throws<TlsFileException>(() => read(file)).Message;
            Assert.StartsWith($"{file}: line ", message, StringComparison.Ordinal);
            Assert.Contains(cause, message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void An_Ed25519_key_is_rejected_by_name()
    {
        (string certificate, string key) = _root.Issue("server");
        byte[] pkcs8 = [.. Convert.FromHexString("302E020100300506032B657004220420"), .. new byte[32]];
        File.WriteAllText(key, PemEncoding.WriteString("PRIVATE KEY", pkcs8));
        Assert.Equal(
            $"{key}: Ed25519 keys are not supported by .NET's TLS; issue {certificate} for an RSA or ECDSA key instead",
            Assert.Throws<TlsFileException>(() => Identity.Read(certificate, key)).Message);
    }

    public void Dispose() => _root.Dispose();

    private static X509Certificate2 Load(string file) => X509Certificate2.CreateFromPem(File.ReadAllText(file));
}
