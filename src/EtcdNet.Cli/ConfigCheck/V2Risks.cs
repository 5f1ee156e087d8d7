using EtcdNet.Configuration.Options;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds configurations in which the v2 API may be open to clients that v3 authentication rejects.</summary>
internal static class V2Risks
{
    public static IEnumerable<Finding> Find(EtcdOptions options)
    {
        // The configuration does not say whether authentication is enabled, because the cluster stores that. Look for
        // signs that it is or should be: a root account, client certificates or a non-local listener.
        bool isRemote = options.ListenClientUrls.Concat(options.ListenClientHttpUrls).Any(static url => !url.IsLocal);
        if (options.Member.EnableV2
            && (options.Member.Root is not null || options.ClientTls.ClientCertAuth || isRemote))
        {
            yield return Finding.Warning("--enable-v2 serves an API that v3 authentication does not protect: any "
                + "client can list the members, and can read and write v2 keys unless v2 authentication is enabled and "
                + "its guest role is restricted");
        }
    }
}
