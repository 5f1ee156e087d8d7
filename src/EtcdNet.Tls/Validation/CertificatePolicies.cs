using System.Formats.Asn1;
using System.Numerics;

namespace EtcdNet.Tls.Validation;

/// <summary>The policy extensions of a certificate, and policy processing (RFC 5280, section 6.1).</summary>
internal sealed class CertificatePolicies
{
    private const string AnyPolicy = "2.5.29.32.0";

    private readonly HashSet<string> _policies = [];
    private readonly List<(string Issuer, string Subject)> _mappings = [];
    private int _requireExplicitPolicy = int.MaxValue;
    private int _inhibitPolicyMapping = int.MaxValue;
    private int _inhibitAnyPolicy = int.MaxValue;

    /// <summary>
    /// Whether a chain, leaf first, satisfies its policy constraints. The server requires no particular policy, so
    /// it only matters whether any policy remains valid, and the deepest level of the policy tree is enough state.
    /// </summary>
    public static bool AreSatisfied(IReadOnlyList<ParsedCertificate> chain)
    {
        HashSet<string>? expected = [AnyPolicy];
        (int explicitPolicy, int policyMapping, int anyPolicy) = (chain.Count, chain.Count, chain.Count);
        // The trust anchor is not part of the path.
        for (int i = chain.Count - 2; i >= 0; i--)
        {
            CertificatePolicies current = chain[i].Policies;
            bool isSelfIssued = chain[i].Subject == chain[i].Issuer;
            expected = current.Intersect(expected, allowsAnyPolicy: anyPolicy > 0 || (i > 0 && isSelfIssued));
            if (i == 0)
                return (explicitPolicy > 1 && current._requireExplicitPolicy != 0) || expected is { Count: > 0 };
            if (expected is not null && !current.TryMap(expected, allowsMapping: policyMapping > 0))
                return false;
            int used = isSelfIssued ? 0 : 1;
            explicitPolicy = Math.Min(explicitPolicy - used, current._requireExplicitPolicy);
            policyMapping = Math.Min(policyMapping - used, current._inhibitPolicyMapping);
            anyPolicy = Math.Min(anyPolicy - used, current._inhibitAnyPolicy);
        }
        return true;
    }

    /// <summary>Reads the certificatePolicies extension.</summary>
    public void ReadPolicies(AsnReader extension)
    {
        for (AsnReader list = extension.ReadSequence(); list.HasData;)
        {
            if (!_policies.Add(list.ReadSequence().ReadObjectIdentifier()))
                throw new AsnContentException("duplicate certificate policy");
        }
    }

    /// <summary>Reads the policyMappings extension.</summary>
    public void ReadMappings(AsnReader extension)
    {
        for (AsnReader list = extension.ReadSequence(); list.HasData;)
        {
            AsnReader mapping = list.ReadSequence();
            _mappings.Add((mapping.ReadObjectIdentifier(), mapping.ReadObjectIdentifier()));
        }
    }

    /// <summary>Reads the policyConstraints extension.</summary>
    public void ReadConstraints(AsnReader extension)
    {
        AsnReader fields = extension.ReadSequence();
        _requireExplicitPolicy = ReadSkipCount(fields, new Asn1Tag(TagClass.ContextSpecific, 0));
        _inhibitPolicyMapping = ReadSkipCount(fields, new Asn1Tag(TagClass.ContextSpecific, 1));
    }

    /// <summary>Reads the inhibitAnyPolicy extension.</summary>
    public void ReadInhibitAnyPolicy(AsnReader extension) => _inhibitAnyPolicy = SkipCount(extension.ReadInteger());

    private static int ReadSkipCount(AsnReader fields, Asn1Tag tag) =>
        fields.HasData && fields.PeekTag() == tag ? SkipCount(fields.ReadInteger(tag)) : int.MaxValue;

    private static int SkipCount(BigInteger value) => value < 0 || value > int.MaxValue ? int.MaxValue : (int)value;

    /// <summary>
    /// Returns the expected policies that this certificate also asserts, taking anyPolicy into account. Returns null if
    /// this certificate or an earlier one in the path has no policies.
    /// </summary>
    private HashSet<string>? Intersect(HashSet<string>? expected, bool allowsAnyPolicy)
    {
        if (expected is null || _policies.Count == 0)
            return null;
        bool expectsAny = expected.Contains(AnyPolicy);
        HashSet<string> valid = [.. _policies.Where(id => id != AnyPolicy && (expectsAny || expected.Contains(id)))];
        if (allowsAnyPolicy && _policies.Contains(AnyPolicy))
            valid.UnionWith(expected);
        return valid;
    }

    /// <summary>Replaces mapped policies with the policies that the next certificate must have instead.</summary>
    private bool TryMap(HashSet<string> valid, bool allowsMapping)
    {
        if (allowsMapping && _mappings.Exists(static pair => pair.Issuer == AnyPolicy || pair.Subject == AnyPolicy))
            return false;
        string[] mapped = [.. _mappings
            .Where(pair => allowsMapping && (valid.Contains(pair.Issuer) || valid.Contains(AnyPolicy)))
            .Select(static pair => pair.Subject)];
        valid.ExceptWith(_mappings.Select(static pair => pair.Issuer));
        valid.UnionWith(mapped);
        return true;
    }
}
