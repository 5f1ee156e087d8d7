using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>The certificates that are sent during a CA rotation with cross-certificates.</summary>
public sealed class PresentedChainTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly NamedKey _old = new("old");
    private readonly NamedKey _new = new("new");
    private readonly NamedKey _middle = new("middle");
    private readonly NamedKey _member = new("member");

    [Theory]
    [InlineData("new")]
    [InlineData("old")]
    public void Both_roots_verify_the_chain_in_any_file_order(string nameOfNewRoot)
    {
        var next = new NamedKey(nameOfNewRoot);
        X509Certificate2[] roots = [_old.Sign(_old), next.Sign(next)];
        X509Certificate2[] expected = [_middle.Sign(_member), next.Sign(_middle), _old.Sign(next, days: 90)];
        // The reverse cross-certificate, an expired one, one that expires earlier, and a CA with the same name.
        X509Certificate2[] file =
        [
            .. expected, .. roots, next.Sign(_old), _old.Sign(next, days: -1), _old.Sign(next, days: 2),
            next.Sign(new NamedKey("middle")),
        ];
        var random = new Random(33);
        for (int round = 0; round < 10; round++)
        {
            random.Shuffle(file);
            Identity identity = Read(file);
            Assert.Equal(Hashes(expected[1..]), Hashes(identity.Context.IntermediateCertificates));
            Assert.Empty(identity.Omitted);
            Assert.All(roots, root => Assert.True(Verifies(root, identity.Context)));
        }
    }

    [Fact]
    public void Client_commands_send_the_cross_certificate()
    {
        X509Certificate2 root = _old.Sign(_old);
        string file = _member.Write(_directory.At("tls"), _new.Sign(_member), _new.Sign(_new), _old.Sign(_new), root);
        var options = new ClientOptions
        {
            CertFile = file, KeyFile = file, TrustedCaFile = "", SkipVerify = false, FlagPrefix = "", Endpoints = [],
            User = "", Password = "", DialTimeout = default, RequestTimeout = default, KeepAliveTime = default,
            KeepAliveTimeout = default,
        };
        SslStreamCertificateContext context = ClientTls.Load(options).ClientCertificateContext!;
        Assert.True(Verifies(root, context));
    }

    [Fact]
    public void An_expired_cross_certificate_does_not_affect_the_new_root()
    {
        X509Certificate2 root = _new.Sign(_new);
        Identity identity = Read(_middle.Sign(_member), _old.Sign(_new, days: -1), _new.Sign(_middle), root);
        Assert.True(Verifies(root, identity.Context));
    }

    [Theory]
    [InlineData(100, true)]
    [InlineData(-1, false)]
    public void A_longer_path_is_preferred_only_if_it_loses_no_root(int crossDays, bool isLonger)
    {
        X509Certificate2[] longer = [_new.Sign(_middle), _old.Sign(_new, crossDays)];
        X509Certificate2 direct = _old.Sign(_middle);
        Identity identity = Read([_middle.Sign(_member), direct, .. longer]);
        Assert.Equal(Hashes(isLonger ? longer : [direct]), Hashes(identity.Context.IntermediateCertificates));
    }

    [Fact]
    public void Of_two_issuers_the_first_is_sent_and_the_other_is_reported()
    {
        (X509Certificate2 first, X509Certificate2 second) = (_old.Sign(_middle), _new.Sign(_middle));
        Identity identity = Read(_middle.Sign(_member), first, second);
        Assert.Equal(Hashes([first]), Hashes(identity.Context.IntermediateCertificates));
        Assert.Equal(Hashes([second]), Hashes(identity.Omitted));
    }

    [Fact]
    public void A_cross_certificate_with_another_key_identifier_is_reported()
    {
        (X509Certificate2 root, X509Certificate2 cross) = (_new.Sign(_new), _old.Sign(_new, keyId: "0102"));
        Identity identity = Read(_middle.Sign(_member), _new.Sign(_middle), root, cross);
        Assert.True(Verifies(root, identity.Context));
        Assert.Equal(Hashes([cross]), Hashes(identity.Omitted));
    }

    [Fact]
    public void A_cross_certificate_that_OpenSSL_would_reject_is_left_out()
    {
        var weak = new NamedKey("weak", RSA.Create(1024));
        Identity identity = Read(weak.Sign(_member), weak.Sign(weak), _old.Sign(weak));
        Assert.Empty(identity.Context.IntermediateCertificates);
    }

    [Fact]
    public void A_mesh_of_cross_certificates_is_searched_within_a_limit()
    {
        NamedKey[] cas = [.. Enumerable.Range(0, 8).Select(static i => new NamedKey($"ca{i}"))];
        Identity identity = Read([cas[0].Sign(_member), .. cas.SelectMany(ca => cas.Select(other => ca.Sign(other)))]);
        Assert.True(Verifies(cas[1].Sign(cas[1]), identity.Context));
    }

    public void Dispose() => _directory.Dispose();

    private static string[] Hashes(IEnumerable<X509Certificate2> certificates) =>
        [.. certificates.Select(static each => $"{each.Subject} by {each.Issuer} {each.Thumbprint}")];

    /// <summary>Sends the chain in a handshake, and validates what arrives against one root.</summary>
    private static bool Verifies(X509Certificate2 root, SslStreamCertificateContext context)
    {
        using var verifier = new X509Chain { ChainPolicy = OfflineChainPolicy.Create() };
        verifier.ChainPolicy.CustomTrustStore.Add(root);
        var server = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = context,
            AllowTlsResume = false,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, leaf, received, _) =>
            {
                verifier.ChainPolicy.ExtraStore.AddRange(received!.ChainPolicy.ExtraStore);
                return verifier.Build((X509Certificate2)leaf!);
            },
        };
        using var connection = new MemoryConnection();
        return connection.Handshake(server, new() { ClientCertificateContext = context }) is null;
    }

    private Identity Read(params X509Certificate2[] certificates)
    {
        string file = _member.Write(_directory.At("member.pem"), certificates);
        return Identity.Read(file, file);
    }
}
