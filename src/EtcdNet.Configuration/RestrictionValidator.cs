using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Configuration;

/// <summary>Rejects a configuration that asks for an access restriction which the member would not enforce.</summary>
internal static class RestrictionValidator
{
    /// <summary>Rejects restrictions in settings that the member does not read.</summary>
    /// <param name="ignored">Those settings.</param>
    /// <param name="used">The settings in use.</param>
    /// <param name="file">The path of the configuration file, or an empty string without one.</param>
    /// <exception cref="ConfigurationException">The settings in use lack such a restriction.</exception>
    public static void CheckIgnored(IEnumerable<IgnoredSetting> ignored, FlagValues used, string file)
    {
        string[] problems =
        [
            .. from setting in ignored
               let names = setting.FindLost(used).Select(flag => file.Length > 0 ? flag.YamlPath : flag.EnvironmentName)
               where names.Any()
               select $"{setting.Subject} restricts access, but would be ignored because {setting.Cause}; remove it, "
                   + $"and put its value in {string.Join(" or ", names)}{(file.Length > 0 ? $" in {file}" : "")}",
        ];
        if (problems.Length > 0)
            throw new ConfigurationException(string.Join(". ", problems));
    }

    /// <summary>Rejects a root password among the ignored settings of a member that has none.</summary>
    /// <exception cref="ConfigurationException">There is such a setting.</exception>
    public static void CheckRootPassword(IEnumerable<IgnoredSetting> ignored)
    {
        if (ignored.FirstOrDefault(static setting => setting.IsRootPassword) is { } lost)
        {
            throw new ConfigurationException(
                $"{lost.Subject} would be ignored, and authentication would stay disabled; remove it, and use the "
                + $"variable {RootReader.PasswordVariable} or {RootReader.PasswordFileVariable}");
        }
    }

    /// <summary>Rejects restrictions of certificates that a listener or a missing CA file would defeat.</summary>
    /// <exception cref="ConfigurationException">A caller could connect without an accepted certificate.</exception>
    public static void CheckPorts(EtcdOptions options, FlagValues values)
    {
        if (FindAsked(Restrictions.OfClients, values) is [string forClients, ..])
        {
            // A plaintext metrics URL serves no keys, and exists so that probes need no certificate.
            EtcdUrl[] urls = [.. options.ListenClientUrls, .. options.ListenClientHttpUrls];
            bool hasTls = urls.Concat(options.ListenMetricsUrls).Any(static url => url.IsTls);
            CheckUrls(forClients, "listen-client-urls", options.ListenClientUrls, hasTls);
            CheckUrls(forClients, "listen-client-http-urls", options.ListenClientHttpUrls, hasTls);
            CheckCa(forClients, "trusted-ca-file", values);
        }
        if (FindAsked(Restrictions.OfPeers, values) is [string forPeers, ..] asked)
        {
            bool hasTls = options.ListenPeerUrls.Any(static url => url.IsTls);
            // A member that moves to TLS listens with both schemes, and needs the CA to verify the members it dials.
            if (!(hasTls && asked is ["peer-trusted-ca-file"]))
                CheckUrls(forPeers, "listen-peer-urls", options.ListenPeerUrls, hasTls || IsAlone(options));
            if (hasTls)
                CheckCa(forPeers, "peer-trusted-ca-file", values);
        }
    }

    // The CA file comes last, so that a message names a flag that means nothing but a restriction.
    private static string[] FindAsked(string[] flags, FlagValues values) =>
    [
        .. flags.Where(flag => Restrictions.IsAskedBy(FlagTable.ByName[flag], values.Text(flag)))
            .OrderBy(static flag => flag.EndsWith("ca-file", StringComparison.Ordinal)),
    ];

    private static bool IsAlone(EtcdOptions options) => options is
    { InitialCluster.Members.Count: <= 1, IsNewCluster: true, Join: null, Discovery: null, DiscoverySrv: "" };

    private static void CheckUrls(string asked, string flag, IEnumerable<EtcdUrl> urls, bool allowsLocal)
    {
        if (urls.FirstOrDefault(url => !url.IsTls && !(allowsLocal && url.IsLocal)) is { } open)
        {
            throw new ConfigurationException(
                $"--{asked} asks for certificates, but {open} would accept callers without one; use https in --{flag}"
                + $"{(allowsLocal ? ", or http only on a loopback address" : "")}, or remove --{asked}");
        }
    }

    private static void CheckCa(string asked, string flag, FlagValues values)
    {
        if (!values.HasText(flag))
        {
            throw new ConfigurationException(
                $"--{asked} requires --{flag}, which names the CAs whose certificates are accepted; to accept all of "
                + "the system's CAs, name their bundle there");
        }
    }
}
