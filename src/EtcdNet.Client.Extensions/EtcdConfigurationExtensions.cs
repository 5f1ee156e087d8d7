using EtcdNet.Client;
using EtcdNet.Client.Extensions.Internal;
using Microsoft.Extensions.Logging;

namespace Microsoft.Extensions.Configuration;

/// <summary>Reads an application's configuration from etcd.</summary>
public static class EtcdConfigurationExtensions
{
    /// <summary>
    /// Adds the keys below a prefix, and reloads them when they change. With the prefix <c>shop/</c>, the key
    /// <c>shop/Db/Host</c> is the setting <c>Db:Host</c>. During an outage, the last values remain.
    /// </summary>
    /// <param name="builder">The configuration.</param>
    /// <param name="prefix">The prefix. A missing final slash is added.</param>
    /// <param name="options">The connection, or <see langword="null"/> for the <c>ETCDCTL_*</c> variables.</param>
    /// <param name="optional">Whether to start without the values if they cannot be read, instead of throwing.</param>
    /// <param name="logger">Receives failures to read or apply the values. The default is standard error.</param>
    /// <returns>The same builder.</returns>
    public static IConfigurationBuilder AddEtcd(
        this IConfigurationBuilder builder, string prefix, EtcdClientOptions? options = null, bool optional = false,
        ILogger? logger = null) =>
        builder.Add(new EtcdConfigurationSource(LivePrefix.FolderOf(prefix), null, options, optional, logger));

    /// <inheritdoc cref="AddEtcd(IConfigurationBuilder, string, EtcdClientOptions, bool, ILogger)"/>
    /// <param name="builder">The configuration.</param>
    /// <param name="prefix">The prefix. A missing final slash is added.</param>
    /// <param name="client">The client, which the caller disposes.</param>
    /// <param name="optional">Whether to start without the values if they cannot be read, instead of throwing.</param>
    /// <param name="logger">Receives failures to read or apply the values. The default is standard error.</param>
    public static IConfigurationBuilder AddEtcd(
        this IConfigurationBuilder builder, string prefix, EtcdClient client, bool optional = false,
        ILogger? logger = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        return builder.Add(new EtcdConfigurationSource(LivePrefix.FolderOf(prefix), client, null, optional, logger));
    }
}
