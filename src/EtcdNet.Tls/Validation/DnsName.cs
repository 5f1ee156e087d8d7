namespace EtcdNet.Tls.Validation;

/// <summary>Syntax and matching of the ASCII domain names in certificates.</summary>
internal static class DnsName
{
    /// <summary>Whether the name is empty, or has only non-empty labels of visible ASCII characters.</summary>
    public static bool IsWellFormed(string name) =>
        name.Length == 0
        || (!name.AsSpan().ContainsAnyExceptInRange('!', '~') && name.Split('.').All(static label => label.Length > 0));

    /// <summary>Whether the text is a valid name constraint: a name with an optional leading dot.</summary>
    public static bool IsWellFormedConstraint(string constraint) =>
        constraint != "." && IsWellFormed(constraint.StartsWith('.') ? constraint[1..] : constraint);

    /// <summary>Whether a name is in a subtree. A constraint with a leading dot contains only subdomains.</summary>
    public static bool IsInSubtree(string name, string constraint) =>
        constraint.Length == 0
        || (name.EndsWith(constraint, StringComparison.OrdinalIgnoreCase)
            && (constraint[0] == '.' || name.Length == constraint.Length || name[^(constraint.Length + 1)] == '.'));

    /// <summary>
    /// Whether the name is a wildcard that matches the constraint's name, as <c>*.example.com</c> matches
    /// <c>a.example.com</c>.
    /// </summary>
    public static bool WildcardOverlaps(string name, string constraint) =>
        name.StartsWith('*') && HaveSameParent(name, constraint);

    /// <summary>Whether a DNS SAN is valid for a host (RFC 6125). A wildcard stands for exactly one label.</summary>
    public static bool Matches(string pattern, string host)
    {
        string relativeHost = host.EndsWith('.') ? host[..^1] : host;
        bool isWildcard = pattern.StartsWith("*.", StringComparison.Ordinal);
        // If either name is not a valid host name, such as "system:node", wildcards do not apply and the two must be
        // equal, ignoring case.
        if (!IsHostName(relativeHost) || !IsHostName(isWildcard ? pattern[2..] : pattern))
            return host is not ("" or ".") && pattern.Equals(host, StringComparison.OrdinalIgnoreCase);
        return isWildcard
            ? HaveSameParent(pattern, relativeHost)
            : pattern.Equals(relativeHost, StringComparison.OrdinalIgnoreCase);
    }

    private static bool IsHostName(string name) => name.Split('.').All(static label =>
        label.Length > 0 && label[0] != '-' && label.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));

    private static bool HaveSameParent(string first, string second) =>
        first.IndexOf('.') is >= 0 and int firstDot
        && second.IndexOf('.') is >= 0 and int secondDot
        && first.AsSpan(firstDot).Equals(second.AsSpan(secondDot), StringComparison.OrdinalIgnoreCase);
}
