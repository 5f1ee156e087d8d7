using System.Formats.Asn1;
using System.Net;

namespace EtcdNet.Tls.Validation;

/// <summary>
/// The nameConstraints extension of a CA (RFC 5280, section 4.2.1.10). As in etcd, constraints apply to subject
/// alternative names only, never to the subject or its common name.
/// </summary>
internal sealed class NameConstraints
{
    private readonly GeneralNames _permitted;
    private readonly GeneralNames _excluded;

    /// <exception cref="AsnContentException">The extension is malformed.</exception>
    public NameConstraints(byte[] extension)
    {
        AsnReader fields = new AsnReader(extension, AsnEncodingRules.DER).ReadSequence();
        _permitted = ReadSubtrees(fields, 0);
        _excluded = ReadSubtrees(fields, 1);
        fields.ThrowIfNotEmpty();
        if (Count == 0 && !HasUnsupportedTypes)
            throw new AsnContentException("empty name constraints extension");
    }

    /// <summary>Whether there are constraints that <see cref="Check"/> does not enforce.</summary>
    public bool HasUnsupportedTypes => _permitted.HasOtherTypes || _excluded.HasOtherTypes;

    /// <summary>The number of constraints that <see cref="Check"/> enforces.</summary>
    public int Count => _permitted.Count + _excluded.Count;

    /// <summary>Describes the first violation; null if the CA may certify all of the names.</summary>
    public string? Check(GeneralNames names) =>
        names.Addresses.Select(CheckAddress)
            .Concat(names.DnsNames.Select(CheckDnsName))
            .Concat(names.Uris.Select(CheckUri))
            .Concat(names.Emails.Select(CheckEmail))
            .FirstOrDefault(static violation => violation is not null);

    private string? CheckAddress(byte[] address) => Compare(
        $"IP address \"{new IPAddress(address)}\"", static names => names.Addresses, (net, _) => IsIn(address, net));

    private string? CheckDnsName(string name) => DnsName.IsWellFormed(name)
        ? Compare($"DNS name \"{name}\"", static names => names.DnsNames, DomainMatcher(name))
        : $"cannot parse DNS name \"{name}\"";

    private string? CheckUri(string uri) => GeneralNames.UriDomain(uri) is { } domain && DnsName.IsWellFormed(domain)
        ? Compare($"URI \"{uri}\"", static names => names.Uris, DomainMatcher(domain))
        : $"URI \"{uri}\" has no host name to compare with the constraints";

    private string? CheckEmail(string email)
    {
        if (GeneralNames.Mailbox(email) is not var (local, domain))
            return $"cannot parse email address \"{email}\"";
        Func<string, bool, bool> matchesDomain = DomainMatcher(domain);
        return Compare($"email address \"{email}\"", static names => names.Emails, (constraint, isExclusion) =>
            GeneralNames.Mailbox(constraint) is { } exact
                ? exact.Local == local && exact.Domain.Equals(domain, StringComparison.OrdinalIgnoreCase)
                : matchesDomain(constraint, isExclusion));
    }

    /// <param name="description">The name, for the message.</param>
    /// <param name="ofType">Selects the constraints for this type of name.</param>
    /// <param name="matches">Compares the name with a constraint; the flag is true for an excluded subtree.</param>
    private string? Compare<T>(string description, Func<GeneralNames, List<T>> ofType, Func<T, bool, bool> matches)
    {
        if (ofType(_permitted) is { Count: > 0 } permitted && !permitted.Exists(subtree => matches(subtree, false)))
            return $"{description} is not permitted by any constraint";
        return ofType(_excluded).Exists(subtree => matches(subtree, true))
            ? $"{description} is excluded by a constraint"
            : null;
    }

    private static Func<string, bool, bool> DomainMatcher(string name) => (constraint, isExclusion) =>
        DnsName.IsInSubtree(name, constraint) || (isExclusion && DnsName.WildcardOverlaps(name, constraint));

    private static bool IsMapped(byte[] address) => new IPAddress(address).IsIPv4MappedToIPv6;

    /// <summary>An IPv4-mapped address stands for an IPv4 host, so a range such as ::/0 does not contain it.</summary>
    private static bool IsIn(byte[] address, byte[] network) =>
        network.Length == 2 * address.Length
        && IsMapped(address) == IsMapped(network[..address.Length])
        && Enumerable.Range(0, address.Length).All(i => ((address[i] ^ network[i]) & network[address.Length + i]) == 0);

    private static GeneralNames ReadSubtrees(AsnReader fields, int tagNumber)
    {
        var names = new GeneralNames();
        var tag = new Asn1Tag(TagClass.ContextSpecific, tagNumber, isConstructed: true);
        if (!fields.HasData || fields.PeekTag() != tag)
            return names;
        AsnReader subtrees = fields.ReadSequence(tag);
        while (subtrees.HasData)
            names.ReadOne(subtrees.ReadSequence());
        bool isValid = names.Addresses.All(IsNetwork)
            && names.DnsNames.All(DnsName.IsWellFormedConstraint)
            && names.Uris.All(static domain =>
                DnsName.IsWellFormedConstraint(domain) && HostName.ParseAddress(domain) is null)
            && names.Emails.All(static email => email.Contains('@')
                ? GeneralNames.Mailbox(email) is not null
                : DnsName.IsWellFormedConstraint(email));
        return isValid ? names : throw new AsnContentException("invalid name constraint");
    }

    /// <summary>Whether the value is an IPv4 or IPv6 address followed by a contiguous mask.</summary>
    private static bool IsNetwork(byte[] value) =>
        value.Length is 8 or 32
        && !string.Concat(value[(value.Length / 2)..].Select(static octet => $"{octet:b8}")).Contains("01");
}
