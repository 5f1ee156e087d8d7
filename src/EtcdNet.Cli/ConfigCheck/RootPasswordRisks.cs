using EtcdNet.Configuration.Options;
using EtcdNet.Core.Persistence;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds a root password that will lock out the anonymous clients of an existing cluster.</summary>
internal static class RootPasswordRisks
{
    public static IEnumerable<Finding> Find(EtcdOptions options)
    {
        if (options.Member.Root is { IsOptional: false } root
            && StoredAuth.WasNeverEnabled(options.DataDir, options.WalDir))
        {
            yield return Finding.Warning($"{root.Source} enables authentication for the whole cluster at the next "
                + $"start, and sets the password of the user {root.Name}; first give all clients their credentials, "
                + "or set ALLOW_NONE_AUTHENTICATION=yes");
        }
    }
}
