using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Certificates;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>The rules that the certificates of one PKI exercise in addition to the basic ones.</summary>
internal enum PkiFocus
{
    Basic,
    NameConstraints,
    Policies,
}

/// <summary>Chooses the fields and extensions of the certificates of one PKI.</summary>
/// <param name="choose">The source of randomness.</param>
/// <param name="focus">Which optional extensions are used.</param>
/// <param name="requiresHost">Whether the server only admits certificates for <see cref="AllowedHost"/>.</param>
internal sealed class RandomCertificates(Choices choose, PkiFocus focus, bool requiresHost)
{
    public const string AllowedHost = "app.a.test";

    private static readonly string[] s_names =
    [
        "DNS:a.test", "DNS:x.a.test", "DNS:Y.X.A.test", "DNS:*.a.test", "DNS:b.test", "DNS:xa.test", "DNS:a.test.",
        "DNS:_srv.a.test", "DNS:10.0.0.1", "IP:10.0.0.1", "IP:10.1.2.3", "IP:192.168.0.1", "IP:fd00::1",
        "IP:::ffff:10.0.0.1", "email:al@a.test", "email:Al@x.A.test", "email:bo@b.test", "email:nobody",
        "URI:spiffe://a.test/ns/app", "URI:https://u@x.a.test:8443/", "URI:https://10.0.0.1/", "URI:urn:a.test",
        "dirName:Example",
    ];

    private static readonly string[] s_hostPatterns =
    [
        "DNS:app.a.test", "DNS:APP.A.test", "DNS:*.a.test", "DNS:*.A.Test", "DNS:app.a.test.", "DNS:a*.a.test",
        "DNS:*.*.test", "DNS:*.test", "URI:https://app.a.test",
    ];

    private static readonly string[] s_constraints =
    [
        "DNS:a.test", "DNS:.a.test", "DNS:x.a.test", "DNS:TEST", "DNS:b.test", "DNS:", "IP:10.0.0.0/8",
        "IP:10.0.0.0/15", "IP:0.0.0.0/0", "IP:fd00::/8", "IP:::/0", "email:a.test", "email:.a.test", "email:al@A.test",
        "email:al@x.a.test", "URI:a.test", "URI:.a.test", "dirName:Other",
    ];

    private static readonly string[] s_policies = ["2.999.1", "2.999.2", "2.999.3", "2.5.29.32.0"];

    private static readonly string[] s_purposes =
        [CertificateWishes.Client, CertificateWishes.Server, "2.5.29.37.0", "1.3.6.1.5.5.7.3.3", "2.999.9"];

    /// <summary>Whether a certificate maps from or to anyPolicy, which RFC 5280 forbids.</summary>
    public bool MapsAnyPolicy { get; private set; }

    public CertificateSpec Ca(Entity subject, Entity issuer)
    {
        CertificateSpec spec = Common(subject, issuer);
        if (choose.Fault(1.5, "not a CA"))
            spec.With(new X509BasicConstraintsExtension(false, false, 0, critical: true));
        else if (!choose.Fault(1.5, "no basic constraints"))
            spec.AsCa(choose.Chance(15) ? choose.Note("path length", choose.Between(0, 3)) : null);
        if (choose.Fault(1.5, "key usage without keyCertSign"))
            spec.With(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        else if (choose.Chance(70))
            spec.With(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: choose.Chance(70)));
        if (choose.Chance(8))
            AddPurposes(spec);
        if (choose.Chance(focus == PkiFocus.NameConstraints ? 20 : 3))
            spec.WithNames(choose.Note("names", choose.Some(s_names, 1, 1)));
        if (focus == PkiFocus.NameConstraints && choose.Chance(65))
        {
            string[] permitted = choose.Note("permitted", choose.Some(s_constraints, 0, 4));
            string[] excluded = choose.Note("excluded", choose.Some(s_constraints, permitted.Length == 0 ? 1 : 0, 2));
            spec.WithNameConstraints(permitted, excluded, choose.Vary(50, "critical constraints"));
        }
        if (focus == PkiFocus.Policies)
            AddPolicies(spec);
        return spec;
    }

    public CertificateSpec Leaf(Entity subject, Entity issuer)
    {
        CertificateSpec spec = Common(subject, issuer);
        if (choose.Chance(50))
            spec.With(new X509BasicConstraintsExtension(choose.Vary(10, "is a CA"), false, 0, critical: true));
        if (choose.Chance(50))
        {
            X509KeyUsageFlags usage = choose.Pick(
                X509KeyUsageFlags.DigitalSignature, X509KeyUsageFlags.KeyEncipherment, X509KeyUsageFlags.KeyCertSign);
            spec.With(new X509KeyUsageExtension(choose.Note("key usage", usage), critical: true));
        }
        if (choose.Chance(50))
            AddPurposes(spec);
        string[] names = choose.Some(s_names, 0, 3);
        if (requiresHost)
            names = [.. names, choose.Chance(60) ? s_hostPatterns[0] : choose.Pick(s_hostPatterns)];
        if (names.Length > 0)
            spec.WithNames(choose.Note("names", names), choose.Vary(15, "critical names"));
        if (focus == PkiFocus.Policies)
            AddPolicies(spec);
        return spec;
    }

    /// <summary>Rarely makes the certificate unparsable. etcd would not start with such a trusted one.</summary>
    public CertificateSpec MaybeMalformed(CertificateSpec spec)
    {
        if (choose.Fault(0.5, "duplicate extension"))
            spec.With("2.999.5", [0x05, 0x00]).With("2.999.5", [0x05, 0x00]);
        if (!spec.HasNames && choose.Fault(0.5, "SAN that is not ASCII"))
            spec.WithNames(["DNS:bücher.test"]);
        if (choose.Fault(0.5, "critical authority information access"))
            spec.With(new X509AuthorityInformationAccessExtension(["http://ocsp.invalid"], null, critical: true));
        return spec;
    }

    private CertificateSpec Common(Entity subject, Entity issuer)
    {
        var spec = new CertificateSpec(subject, issuer) { Serial = choose.Between(1, 1_000_000) };
        spec.IsVersion1 = choose.Fault(3, "version 1");
        spec.HasCorruptSignature = choose.Fault(1.5, "corrupt signature");
        if (choose.Fault(3, "expired"))
            spec.Days = (-900, -2);
        else if (choose.Fault(1.5, "not yet valid"))
            spec.Days = (2, 900);
        else if (choose.Vary(10, "valid for 100 years"))
            spec.Days = (-9000, 36_500);
        spec.Hash = choose.Fault(2, "SHA-1") ? "SHA1" : choose.Pick("SHA256", "SHA256", "SHA384", "SHA512");
        // PSS with a long hash does not fit in a short key.
        spec.UsesPss = issuer.Key.IsRsa && spec.Hash == "SHA256" && choose.Vary(40, "PSS");
        AddKeyIdentifiers(spec);
        if (choose.Vary(5, "unknown extension"))
            spec.With("2.999.4", [0x05, 0x00], isCritical: choose.Fault(25, "critical"));
        return spec;
    }

    private void AddKeyIdentifiers(CertificateSpec spec)
    {
        if (!choose.Vary(20, "no SKI"))
        {
            byte[] id = choose.Vary(15, "other SKI") ? [1, 2, 3, 4] : spec.Subject.KeyId;
            spec.With(new X509SubjectKeyIdentifierExtension(id, critical: false));
        }
        if (choose.Vary(20, "no AKI"))
            return;
        byte[] issuerId = choose.Vary(10, "other AKI") ? [5, 6, 7, 8] : spec.Issuer.KeyId;
        byte[] serial = [0x7F];
        spec.With(choose.Vary(10, "AKI with another serial")
            ? X509AuthorityKeyIdentifierExtension.Create(issuerId, new X500DistinguishedName(spec.Issuer.Name), serial)
            : X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(issuerId));
    }

    private void AddPurposes(CertificateSpec spec)
    {
        IEnumerable<string> purposes = choose.Some(s_purposes, 1, 2);
        if (!choose.Chance(25 * choose.FaultRate))
            purposes = purposes.Union([CertificateWishes.Client]);
        Oid[] oids = [.. choose.Note("purposes", purposes.ToArray()).Select(static oid => new Oid(oid))];
        spec.With(new X509EnhancedKeyUsageExtension([.. oids], critical: choose.Chance(20)));
    }

    private void AddPolicies(CertificateSpec spec)
    {
        if (choose.Chance(90))
        {
            string[] policies = choose.Note("policies", choose.Some(s_policies, 1, 3));
            spec.With("2.5.29.32", Der.Sequence(policies.Select(static id => Der.Sequence(Der.Oid(id)))));
        }
        if (choose.Chance(30))
        {
            string[] pair = choose.Note("mapping", choose.Some(choose.Chance(90) ? s_policies[..3] : s_policies, 2, 2));
            MapsAnyPolicy |= pair.Contains(s_policies[3]);
            spec.With("2.5.29.33", Der.Sequence(Der.Sequence(pair.Select(Der.Oid))), isCritical: true);
        }
        if (choose.Chance(55))
        {
            spec.WithPolicyConstraints(
                choose.Note("require explicit policy", choose.Pick<int?>(0, 0, 1, 2, 3)),
                choose.Note("inhibit mapping", choose.Pick<int?>(null, 0, 1)));
        }
        if (choose.Chance(25))
            spec.With("2.5.29.54", Der.Integer(choose.Note("inhibit any policy", choose.Between(0, 1))), true);
    }
}
