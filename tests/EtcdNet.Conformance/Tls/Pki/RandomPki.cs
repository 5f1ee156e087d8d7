using System.Formats.Asn1;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>Generates one PKI from a seed: its hierarchy, names and keys, and the contents of both bundles.</summary>
internal sealed class RandomPki
{
    private const string CommonName = "2.5.4.3";
    private const string Organization = "2.5.4.10";

    private readonly int _seed;
    private readonly bool _hasRecentRules;
    private readonly Choices _choose;
    private readonly RandomCertificates _certificates;
    private readonly List<CertificateSpec> _trusted = [];
    private readonly List<CertificateSpec> _sent = [];
    private readonly List<string> _candidates = [];
    private readonly Dictionary<KeyKind, int> _keysUsed = [];
    private readonly PkiFocus _focus;

    private RandomPki(int seed, bool requiresHost, bool hasRecentRules)
    {
        (_seed, _hasRecentRules, _choose) = (seed, hasRecentRules, new Choices(seed));
        _focus = hasRecentRules
            ? _choose.Pick(PkiFocus.Basic, PkiFocus.Basic, PkiFocus.NameConstraints, PkiFocus.Policies)
            : PkiFocus.Basic;
        _choose.FaultRate = _focus == PkiFocus.Basic ? 1 : 0.1;
        _certificates = new RandomCertificates(_choose, _focus, requiresHost);
    }

    /// <param name="seed">Determines everything except the key material.</param>
    /// <param name="requiresHost">Whether the server requires <see cref="RandomCertificates.AllowedHost"/>.</param>
    /// <param name="hasRecentRules">False for an etcd built with Go 1.19, which has older rules.</param>
    public static PkiCase Generate(int seed, bool requiresHost, bool hasRecentRules) =>
        new RandomPki(seed, requiresHost, hasRecentRules).Generate();

    private PkiCase Generate()
    {
        int cas = _choose.Between(_focus == PkiFocus.Policies ? 2 : 1, 4);
        // Levels count from the root, and the level of the leaf is the number of CAs.
        int anchor = _choose.Chance(75) ? 0 : _choose.Note("trusted level", _choose.Between(0, cas));
        Entity? parent = null;
        for (int level = 0; level < cas; level++)
            parent = AddCa(level, parent, anchor);

        _choose.Scope = "leaf";
        bool isPinned = anchor == cas;
        var client = new Entity(ClientName(mayBeMalformed: !isPinned), NewKey(mayBeUnparsable: !isPinned));
        CertificateSpec leaf = _certificates.Leaf(client, _choose.Fault(2, "self-signed") ? client : parent!);
        if (_choose.Fault(2, "issuer name in another string type"))
            leaf.IssuerName = CaName($"ca{cas - 1}", UniversalTagNumber.PrintableString);
        if (isPinned)
            _trusted.Add(leaf);
        else
            _certificates.MaybeMalformed(leaf);
        return Finish(leaf);
    }

    private Entity AddCa(int level, Entity? parent, int anchor)
    {
        _choose.Scope = $"ca{level}";
        bool isSelfIssued = parent is not null && _choose.Vary(6, "same name as its issuer");
        var ca = new Entity(isSelfIssued ? parent!.Name : CaName($"ca{level}"), NewKey(level != anchor));
        CertificateSpec spec = _certificates.Ca(ca, parent ?? ca);
        if (level == anchor)
            _trusted.Add(spec);
        else
            _certificates.MaybeMalformed(spec);
        if (level > anchor ? !_choose.Fault(3, "not sent") : _choose.Vary(35, "sent although not needed"))
            _sent.Insert(0, spec);
        if (ca.Key.Kind != KeyKind.Secp256k1 && _choose.Chance(25))
            AddAlternative(ca, parent, level, anchor);
        return ca;
    }

    /// <summary>Adds a second certificate with the name of a CA, as exists while the CA is rotated.</summary>
    private void AddAlternative(Entity ca, Entity? parent, int level, int anchor)
    {
        string kind = _choose.Pick("renewed", "new key", "cross-signed");
        _choose.Scope = $"ca{level} {kind}";
        Entity subject = kind == "new key" ? ca with { Key = NewKey(mayBeUnparsable: false) } : ca;
        Entity issuer = kind == "cross-signed" ? new(CaName($"other{level}"), NewKey(false)) : parent ?? subject;
        CertificateSpec spec = _certificates.Ca(subject, issuer);
        (level == anchor && _choose.Vary(60, "trusted") ? _trusted : _choose.Note(_sent, "sent")).Add(spec);
        if (kind != "cross-signed")
            return;
        _choose.Scope = $"other{level}";
        (_choose.Vary(60, "trusted") ? _trusted : _sent).Add(_certificates.Ca(issuer, issuer));
        if (_choose.Vary(30, "cross-signed in both directions"))
            _sent.Add(_certificates.Ca(issuer, ca));
    }

    private PkiCase Finish(CertificateSpec leaf)
    {
        _choose.Scope = "bundle";
        if (_choose.Vary(10, "unrelated certificate"))
        {
            var stranger = new Entity(CaName("unrelated"), NewKey(mayBeUnparsable: true));
            _sent.Add(_certificates.MaybeMalformed(_certificates.Ca(stranger, stranger)));
        }
        if (_choose.Vary(10, "duplicate"))
            _sent.Add(_choose.Pick([leaf, .. _sent]));
        CertificateSpec[] sent = [leaf, .. _choose.Vary(40, "shuffled") ? _choose.Shuffle(_sent) : [.. _sent]];
        CertificateSpec[] trusted = _choose.Shuffle(_trusted);
        bool usesTls12 = _choose.Vary(30, "TLS 1.2");
        // A certificate is signed only once, because ECDSA signatures are randomized.
        Dictionary<CertificateSpec, string> pems = sent.Union(trusted).ToDictionary(spec => spec, spec => spec.ToPem());
        return new PkiCase(
            $"PKI {_seed} ({_choose})", [.. trusted.Select(spec => pems[spec])], [.. sent.Select(spec => pems[spec])],
            leaf.Subject.Key)
        {
            Candidates = [.. _candidates.Distinct().DefaultIfEmpty(PkiCase.Users[0])],
            UsesTls12 = usesTls12,
            KnownDifference = KnownDifference(sent, usesTls12),
            KnownLeniency = trusted.Contains(leaf) && leaf.Issuer.Key.Kind == KeyKind.Ed448 && !usesTls12
                ? "trusted client certificate signed with Ed448"
                : null,
        };
    }

    private string? KnownDifference(CertificateSpec[] sent, bool usesTls12)
    {
        if (_keysUsed.ContainsKey(KeyKind.Rsa768))
            return "RSA key under 1024 bits";
        if (_certificates.MapsAnyPolicy)
            return "policy mapping with anyPolicy";
        if (usesTls12 && sent[0].Subject.Key.Kind == KeyKind.P224)
            return "P-224 client key";
        return sent.Any(child => sent.Any(child.IsMistakenForChildOf)) ? "false issuer in the sent chain" : null;
    }

    private TestKey NewKey(bool mayBeUnparsable)
    {
        KeyKind kind = KeyKind.P256;
        if (_choose.Chance(3 * _choose.FaultRate))
            kind = _choose.Pick(KeyKind.Rsa768, KeyKind.Ed448, mayBeUnparsable ? KeyKind.Secp256k1 : KeyKind.P224);
        else if (_choose.Chance(45))
            kind = _choose.Pick(KeyKind.P384, KeyKind.P521, KeyKind.Ed25519, KeyKind.Rsa1024, KeyKind.Rsa2048);
        else if (_choose.Chance(4))
            kind = _choose.Pick(KeyKind.Rsa3072, KeyKind.P224);
        int number = _keysUsed[kind] = _keysUsed.GetValueOrDefault(kind) + 1;
        return TestKey.Get(kind == KeyKind.P256 ? kind : _choose.Note("key", kind), number);
    }

    private byte[] CaName(string name, UniversalTagNumber type = UniversalTagNumber.UTF8String) =>
        Der.Sequence(Der.Rdn(Der.Attribute(CommonName, $"{name} of {_seed}", type)));

    private byte[] ClientName(bool mayBeMalformed)
    {
        // The organization makes the name unique, in case the leaf itself is trusted.
        List<byte[]> rdns = [Der.Rdn(Der.Attribute(Organization, $"client of {_seed}"))];
        foreach (string user in _choose.Some(PkiCase.Users, _choose.Chance(10) ? 0 : 1, _choose.Chance(30) ? 3 : 1))
        {
            _candidates.Add(user);
            byte[] attribute = Der.Attribute(CommonName, user, StringType(user, mayBeMalformed));
            rdns.Add(_choose.Vary(25, "multi-valued RDN")
                ? Der.Rdn(_choose.Shuffle([attribute, SecondAttribute()]))
                : Der.Rdn(attribute));
        }
        return Der.Sequence(_choose.Shuffle(rdns));
    }

    private byte[] SecondAttribute()
    {
        string user = _choose.Pick(PkiCase.Users);
        _candidates.Add(user);
        return Der.Attribute(_choose.Pick(CommonName, "0.9.2342.19200300.100.1.1", "2.5.4.11"), user);
    }

    private UniversalTagNumber StringType(string user, bool mayBeMalformed)
    {
        UniversalTagNumber[] types = [UniversalTagNumber.UTF8String, UniversalTagNumber.BMPString];
        bool isAscii = user.All(char.IsAscii);
        bool isUnchecked = mayBeMalformed && _choose.Chance(10 * _choose.FaultRate);
        if (isAscii || _hasRecentRules)
            types = [.. types, UniversalTagNumber.T61String];
        if (isAscii || isUnchecked)
            types = [.. types, UniversalTagNumber.IA5String];
        if ((isAscii && !user.Contains('_')) || isUnchecked)
            types = [.. types, UniversalTagNumber.PrintableString];
        if (isUnchecked)
            types = [.. types, UniversalTagNumber.UniversalString];
        return _choose.Note($"CN {user} as", _choose.Pick(types));
    }
}
