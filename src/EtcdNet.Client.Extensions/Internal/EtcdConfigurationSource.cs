using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>The settings below a prefix. Without a shared client, each provider has its own.</summary>
internal sealed class EtcdConfigurationSource(
    string prefix, EtcdClient? shared, EtcdClientOptions? options, bool optional, ILogger? logger)
    : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new EtcdConfigurationProvider(
        shared ?? new EtcdClient(options ?? EtcdClientOptions.FromEnvironment(), logger), ownsClient: shared is null,
        prefix, optional, logger ?? new ErrorOutputLogger());
}
