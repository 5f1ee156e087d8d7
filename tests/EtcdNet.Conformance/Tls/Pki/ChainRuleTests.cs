using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>Fixed chains that OpenSSL's rules treat differently from etcd's, each with its expected outcome.</summary>
public sealed class ChainRuleTests
{
    private const string Rejected = AdmissionProbe.Rejected;

    private static readonly string s_admitted = AdmissionProbe.Admitted("john.doe");

    private readonly List<(PkiCase Case, string Expected)> _cases = [];

    [Fact]
    public async Task Chains_are_validated_by_the_rules_of_etcd()
    {
        Add("plain", s_admitted);
        Add("trusted intermediate", s_admitted, pki => pki.TrustsIntermediate = true);
        Add("expired trusted intermediate", Rejected, pki => Trusted(pki).Days = (-900, -365));
        Add("future trusted intermediate", Rejected, pki => Trusted(pki).Days = (365, 900));
        Add("root without basic constraints", Rejected, pki => pki.Root = new(pki.Root.Subject, pki.Root.Subject));
        Add("expired root", Rejected, pki => pki.Root.Days = (-900, -365));
        Add("root with path length 0", Rejected, pki => pki.Root = Bare(pki.Root).AsCa(0));
        Add("root with path length 1", s_admitted, pki => pki.Root = Bare(pki.Root).AsCa(1));
        Add("root without keyCertSign", Rejected, pki =>
            pki.Root.With(new X509KeyUsageExtension(X509KeyUsageFlags.CrlSign, critical: true)));
        Add("root with an unknown critical extension", Rejected, pki => pki.Root.With("2.999.4", [5, 0], true));
        Add("root for servers only", Rejected, pki => pki.Root.With(Purpose(CertificateWishes.Server)));
        Add("critical purpose in an intermediate", s_admitted, pki =>
            pki.Intermediate.With(Purpose(CertificateWishes.Client)));
        Add("SHA-1", Rejected, pki => pki.Leaf.Hash = "SHA1");
        Add("name outside the constraints of the root", Rejected, pki =>
        {
            pki.Root.WithNameConstraints(["DNS:a.test"], []);
            pki.Leaf.WithNames(["DNS:b.test"]);
        });
        Add("URI in a subdomain of an excluded one", Rejected, pki =>
        {
            pki.Intermediate.WithNameConstraints([], ["URI:a.test"]);
            pki.Leaf.WithNames(["URI:spiffe://x.a.test/app"]);
        });
        Add("version 1 root", s_admitted, pki => pki.Root.IsVersion1 = true);
        Add("version 1 intermediate", Rejected, pki => pki.Intermediate.IsVersion1 = true);
        Add("renewed with another key identifier", s_admitted, pki =>
        {
            pki.Intermediate.With(new X509SubjectKeyIdentifierExtension([1, 2, 3], critical: false));
            pki.Leaf.With(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([4, 5, 6]));
        });
        Add("renewed with another serial", s_admitted, pki =>
        {
            var root = new X500DistinguishedName(pki.Root.Subject.Name);
            byte[] serial = [0x7F];
            pki.Leaf.With(X509AuthorityKeyIdentifierExtension.CreateFromIssuerNameAndSerialNumber(root, serial));
        });
        Add("DNS constraints and a CN with a dot", s_admitted, pki => pki.Root.WithNameConstraints(["DNS:a.test"], []));
        if (ServerTarget.UnderTest.AtLeast(3, 5))
        {
            Add("explicit policy required", Rejected, pki => pki.Intermediate.WithPolicyConstraints(0));
            Add("wildcard over an excluded name", Rejected, pki =>
            {
                pki.Root.WithNameConstraints([], ["DNS:x.a.test"]);
                pki.Leaf.WithNames(["DNS:*.a.test"]);
            });
        }
        Add("IPv4-mapped address outside the IPv4 range", Rejected, pki =>
        {
            pki.Root.WithNameConstraints(["IP:10.0.0.0/8", "IP:::/0"], []);
            pki.Leaf.WithNames(["IP:::ffff:192.168.1.1"]);
        });

        await AssertOutcomesAsync();
    }

    [Fact]
    public async Task The_names_in_a_version_1_certificate_do_not_count()
    {
        Add("version 3", s_admitted, pki => pki.Leaf.WithNames(["DNS:b.test"]));
        Add("version 1 outside the constraints", Rejected, pki =>
        {
            pki.Root.WithNameConstraints(["DNS:a.test"], []);
            pki.Leaf.WithNames(["DNS:b.test"]);
            (pki.Leaf.IsVersion1, pki.Leaf.KeepsExtensions) = (true, true);
        });

        await AssertOutcomesAsync("--client-cert-allowed-hostname", "b.test");
    }

    private async Task AssertOutcomesAsync(params string[] flags)
    {
        using var probe = new AdmissionProbe([.. _cases.Select(static one => one.Case)]);
        string[] outcomes = await probe.RunAsync(ServerTarget.UnderTest, flags);

        Assert.Equal(
            _cases.Select(static one => $"{one.Case.Description}: {one.Expected}"),
            _cases.Zip(outcomes, static (one, outcome) => $"{one.Case.Description}: {outcome}"));
    }

    private static CertificateSpec Bare(CertificateSpec spec) => new(spec.Subject, spec.Issuer);

    private static X509EnhancedKeyUsageExtension Purpose(string oid) => new([new Oid(oid)], critical: true);

    private static CertificateSpec Trusted(ThreeLevels pki)
    {
        pki.TrustsIntermediate = true;
        return pki.Intermediate;
    }

    private void Add(string name, string expected, Action<ThreeLevels>? change = null)
    {
        var pki = new ThreeLevels(name);
        change?.Invoke(pki);
        string intermediate = pki.Intermediate.ToPem();
        string trusted = pki.TrustsIntermediate ? intermediate : pki.Root.ToPem();
        var one = new PkiCase(name, [trusted], [pki.Leaf.ToPem(), intermediate], pki.Leaf.Subject.Key);
        _cases.Add((one with { Candidates = ["john.doe"] }, expected));
    }

    private sealed class ThreeLevels
    {
        public ThreeLevels(string name)
        {
            Entity root = Named($"{name} 0", 0), intermediate = Named($"{name} 1", 1);
            Root = new CertificateSpec(root, root).AsCa();
            Intermediate = new CertificateSpec(intermediate, root).AsCa();
            Leaf = new CertificateSpec(Named("john.doe", 2), intermediate);
        }

        public CertificateSpec Root { get; set; }

        public CertificateSpec Intermediate { get; }

        public CertificateSpec Leaf { get; }

        public bool TrustsIntermediate { get; set; }

        private static Entity Named(string commonName, int key) =>
            new(Der.Sequence(Der.Rdn(Der.Attribute("2.5.4.3", commonName))), TestKey.Get(KeyKind.P256, key));
    }
}
