using EtcdNet.Configuration.Files;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Operations.Joining;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Reads and validates the flags of automatic joining.</summary>
internal static class JoinReader
{
    private const string Join = "etcdnet-join", Token = "etcdnet-join-token-file", Recovery = "etcdnet-join-recovery";
    private const int TokenLengthMin = 16;

    private static readonly string[] s_static = ["initial-cluster", "initial-cluster-state"];
    private static readonly string[] s_discovery = ["discovery", "discovery-srv", "discovery-endpoints"];

    private static readonly (string Flag, string Value)[] s_defaults =
        [("etcdnet-auto-promote", "true"), ("etcdnet-auto-promote-after", "5s")];

    /// <summary>Adds the join settings, which replace the other bootstrap methods, to the options.</summary>
    /// <exception cref="ConfigurationException">A value is invalid, or joins would not be authenticated.</exception>
    public static EtcdOptions Apply(EtcdOptions options, FlagValues values, ILogger log)
    {
        RecoveryChoice? choice = RecoveryChoice.Parse(values.List(Recovery));
        if (values.Urls(Join) is not [_, ..] urls)
        {
            // The member would start without the data that the operator wants to restore.
            if (choice is not { HasSource: false } && !DataDirectoryProbe.IsIn(options.DataDir))
            {
                throw new ConfigurationException($"--{Recovery} requires --{Join}, unless it is discard:ID; restore "
                    + "with 'etcdnet snapshot restore' instead");
            }
            if (values.Text(Token).Length > 0)
                log.With(("flag-name", Token)).Warning("flag has no effect without --" + Join);
            return options with { Recovery = choice ?? new() };
        }
        if (choice is null)
        {
            throw new ConfigurationException($"invalid value \"{values.Text(Recovery)}\" for --{Recovery}: use "
                + "restore:ID, restore:ID@REVISION, snapshot:PATH or discard:ID, with the ID that the waiting "
                + "members log");
        }
        var join = new JoinOptions([.. urls.Distinct()], values.Text(Token));
        if (ReadToken(join) is null && (options.PeerTls is not { TrustedCaFile: [_, ..], IsEmpty: false }
            || !urls.Concat([.. options.InitialAdvertisePeerUrls, .. options.ListenPeerUrls])
                .All(static url => url.IsTls)))
        {
            throw new ConfigurationException($"--{Join} requires --{Token}, or https peer URLs with --peer-cert-file "
                + "and --peer-trusted-ca-file, because a member that joins receives all data");
        }
        IEnumerable<string> replaced = HasListForRestore(values) ? s_discovery : [.. s_static, .. s_discovery];
        if (replaced.Where(values.IsGiven).ToArray() is [_, ..] ignored)
            log.With(("flags", ignored)).Warning("ignoring bootstrap flags, because --" + Join + " replaces them");
        foreach ((string flag, string value) in s_defaults.Where(entry => !values.IsGiven(entry.Flag)))
            values.Set(FlagTable.ByName[flag], value, values.Origin(Join));
        return options with
        {
            Join = join,
            Recovery = choice,
            AutoRecovery = AutoRecoveryReader.Read(values),
            InitialCluster = InitialCluster.Of(options.Name, options.InitialAdvertisePeerUrls),
            NamesInitialCluster = false,
            Discovery = null,
            // Otherwise this would be the discovery token, which is a secret.
            Member = options.Member with { ClusterToken = values.Text("initial-cluster-token") },
            OldDiscoveryUrl = "",
        };
    }

    /// <summary>Whether <c>--initial-cluster</c> has all URLs of the join list, and so can serve a restore.</summary>
    public static bool HasListForRestore(FlagValues values) => values.IsGiven("initial-cluster")
        && !values.Urls(Join).Select(static url => url.Text)
            .Except(values.Text("initial-cluster").Split(',').Select(static entry => entry.Split('=', 2)[^1].Trim()))
            .Any();

    /// <summary>Returns the shared secret, or null if none is configured.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or too short.</exception>
    public static string? ReadToken(JoinOptions join)
    {
        if (join.TokenFile.Length == 0)
            return null;
        try
        {
            string token = FileText.ReadSecret(join.TokenFile).ReplaceLineEndings("\n").Trim();
            return token.Length >= TokenLengthMin
                ? token
                : throw new ConfigurationException(
                    $"{join.TokenFile} must contain at least {TokenLengthMin} characters of random text");
        }
        catch (ConfigurationException error)
        {
            throw new ConfigurationException($"invalid value for --{Token}: {error.Message}");
        }
    }
}
