using System.Net;
using EtcdNet.Configuration.Flags;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.Migration;

/// <summary>Decides whether a server with certain settings can continue as the member.</summary>
internal static class SettingsRules
{
    /// <summary>The settings without which a server would admit more clients or peers.</summary>
    public static IReadOnlyList<string> TlsRestrictions { get; } = [.. Restrictions.OfClients, .. Restrictions.OfPeers];

    /// <summary>Returns why a server with these settings would not run on the member's data in its cluster.</summary>
    public static IEnumerable<string> CheckIdentity(FlagValues settings, MemberLocation location)
    {
        var used = new MemberLocation(settings.Text("data-dir"), settings.Text("wal-dir") is [_, ..] log ? log : null);
        if (!AreSame(used.Root, location.Root))
            yield return $"its data directory is {used.Root}, not {location.Root}";
        else if (!AreSame(used.Log, location.Log))
            yield return $"its WAL directory is {used.EtcdLog}, not {location.EtcdLog}";
        if (settings.Bool("force-new-cluster"))
            yield return "it has --force-new-cluster, which would split the cluster";
    }

    /// <summary>Returns the differences from the running member that would harm clients or the cluster.</summary>
    /// <param name="next">The settings of the next server.</param>
    /// <param name="running">The settings of the running member.</param>
    /// <param name="release">The release of the next server if it is etcd; otherwise null.</param>
    public static IEnumerable<string> Compare(FlagValues next, FlagValues running, Version? release = null)
    {
        foreach (string flag in (string[])["listen-client-urls", "listen-peer-urls"])
        {
            foreach (EtcdUrl url in running.Urls(flag).Where(url => !next.Urls(flag).Any(other => Covers(other, url))))
                yield return $"its --{flag} lacks {url}";
        }
        foreach (string flag in TlsRestrictions.Append("advertise-client-urls"))
        {
            if (IsSet(running, flag) && !IsSet(next, flag))
                yield return $"it lacks --{flag}";
        }
        // A store above the quota raises an alarm that stops writes in the whole cluster.
        if (Quota(next) < Quota(running))
            yield return "its --quota-backend-bytes is lower";
        if (HasLearnerLimit(release) && next.Integer("max-learners") < running.Integer("max-learners"))
            yield return "its --max-learners is lower";
    }

    /// <summary>
    /// Returns whether <c>--max-learners</c> matters with a release of etcd, or with EtcdNet for null. While etcd 3.5
    /// is in a cluster, all members allow one learner, whatever their flag.
    /// </summary>
    public static bool HasLearnerLimit(Version? release) =>
        release is null || IsKnownTo(FlagTable.ByName["max-learners"], release);

    /// <summary>Returns the names of the settings that differ and that matter to a member with data.</summary>
    public static IEnumerable<string> Differences(FlagValues next, FlagValues running) =>
        next.Given.Union(running.Given).Where(name => !IsBootstrapOnly(name) && next.Text(name) != running.Text(name))
            .Order(StringComparer.Ordinal);

    /// <summary>Returns whether a member that has data ignores a flag.</summary>
    public static bool IsBootstrapOnly(string flag) => flag.StartsWith("initial-cluster", StringComparison.Ordinal)
        || flag.StartsWith("discovery", StringComparison.Ordinal);

    /// <summary>Returns whether a setting differs from its default.</summary>
    public static bool IsSet(FlagValues values, string flag) =>
        values.IsGiven(flag) && !FlagCheck.IsDefault(FlagTable.ByName[flag], values.Text(flag));

    /// <summary>Returns whether a release of etcd has a flag.</summary>
    public static bool IsKnownTo(Flag flag, Version release) => flag.Versions.Split('–') is var range
        && Version.TryParse(range[0], out Version? first) && first <= release && release <= new Version(range[^1]);

    private static bool AreSame(string? left, string? right) => left is null || right is null
        ? left == right
        : Paths.AreEqual(Paths.Resolve(left), Paths.Resolve(right));

    private static long Quota(FlagValues values) => values.Integer("quota-backend-bytes") switch
    {
        0 => EtcdNet.Configuration.Options.EtcdOptions.QuotaDefaultBytes,
        < 0 => long.MaxValue,
        var bytes => bytes,
    };

    private static bool Covers(EtcdUrl listener, EtcdUrl url) => listener.Scheme == url.Scheme
        && listener.Port == url.Port && listener.UnixPath == url.UnixPath
        && (listener.Address ?? IPAddress.Loopback) is var address
        && (address.Equals(url.Address ?? IPAddress.Loopback) || IsWildcard(address));

    /// <summary>Returns whether an address stands for all addresses of the host.</summary>
    public static bool IsWildcard(IPAddress? address) =>
        IPAddress.Any.Equals(address) || IPAddress.IPv6Any.Equals(address);
}
