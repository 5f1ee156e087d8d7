using System.Security.Cryptography;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Policies;
using EtcdNet.Hosting.Policies;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Tls;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Describes the settings and files in use that must be equal on all members. A digest covers what a file means, so its
/// order, comments and line endings do not count.
/// </summary>
internal sealed class SharedSettings(EtcdOptions options, MemberTls tls, TrustRecord record, RunningMember member)
{
    /// <summary>The file in which the member remembers what it has stopped trusting.</summary>
    public string RecordPath => record.Path;

    /// <summary>Describes all of them.</summary>
    public IEnumerable<SharedSetting> Describe() =>
    [
        .. DescribeTrust(),
        options.Member.AuthToken.Jwt is { } jwt && jwt.Keys().Fingerprints is var keys
            ? Of("auth-token", $"{jwt.Method} with {Wording.Count(keys.Count, "key")}", [jwt.Method, .. keys])
            : Of("auth-token", "simple", []),
        Of("max-learners", $"{options.Member.MaxLearners}", [$"{options.Member.MaxLearners}"]),
        .. DescribePolicy(),
    ];

    /// <summary>Describes the revocation lists and the trusted CAs, and adds them to the record.</summary>
    public List<SharedSetting> DescribeTrust()
    {
        List<SharedSetting> settings = [];
        foreach ((string prefix, TransportSecurity port) in tls.Ports.Where(static p => !p.Security.Options.IsEmpty))
        {
            bool isPeerPort = prefix.Length > 0;
            if (isPeerPort && !options.ListenPeerUrls.Any(static url => url.IsTls))
                continue;
            string[] authorities = port.Trusted is null
                ? []
                : [.. port.Trusted.Current.All.Select(static ca => ca.GetCertHashString(HashAlgorithmName.SHA256))];
            SharedSetting trusted =
                Of(prefix + "trusted-ca-file", Wording.Count(authorities.Length, "CA"), authorities);
            trusted.Undone = port.Trusted is { } cas ? record.Note(trusted.Flag, () => cas.Current) : "";
            trusted.RejectsOwn = (isPeerPort ? port.JudgeOwnCertificate()?.Reason : null) ?? "";
            trusted.WrongHost = tls.FindWrongHost(port, isPeerPort ? PeerUrls() : options.AdvertiseClientUrls) ?? "";
            IReadOnlySet<string> serials = port.Revoked?.Current.Serials ?? new HashSet<string>();
            string summary = port.Revoked is null ? "not set" : Wording.Count(serials.Count, "revoked certificate");
            SharedSetting revoked = Of(TransportSecurity.CrlFlag(prefix), summary, serials);
            revoked.Undone = port.Revoked is { } list ? record.Note(revoked.Flag, () => list.Current) : "";
            settings.AddRange(port.Options.RequiresCertificate ? [trusted, revoked] : [trusted]);
        }
        return settings;
    }

    /// <summary>Describes a setting whose meaning is a set of entries.</summary>
    public static SharedSetting Of(string flag, string summary, IEnumerable<string> entries)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (string entry in entries.Distinct().Order(StringComparer.Ordinal))
            hash.AppendData(Encoding.UTF8.GetBytes(entry + "\n"));
        return new SharedSetting
        {
            Flag = flag,
            Summary = summary,
            Digest = Convert.ToHexStringLower(hash.GetHashAndReset().AsSpan(0, 6)),
        };
    }

    // Peers dial the URLs in the member list, whatever the flags say.
    private EtcdUrl[] PeerUrls() =>
    [
        .. (member.Machine.Members.Find(member.Status.Current.MemberId)?.PeerUrls ?? [])
            .SelectMany(static text => EtcdUrl.TryParseList(text, out var urls) is null ? urls : []),
    ];

    private SharedSetting[] DescribePolicy()
    {
        if (options.PolicyFile.Length == 0)
            return [];
        try
        {
            Policy policy = PolicyParser.Read(options.PolicyFile);
            string summary = $"{Wording.Count(policy.Clients.Count, "client")} and "
                + Wording.Count(policy.Quotas.Count, "quota");
            return [Of("etcdnet-policy-file", summary, [
                $"{policy.Default} {policy.Anonymous}", .. policy.Clients.Select(static client => $"{client}"),
                .. policy.Quotas.Select(static quota => $"{quota}"),
            ])];
        }
        catch (ConfigurationException)
        {
            // The check of the next start reports the error.
            return [];
        }
    }
}
