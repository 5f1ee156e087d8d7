using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Replaces all its settings at once, so that they always belong to one revision.</summary>
internal sealed class EtcdConfigurationProvider(
    EtcdClient client, bool ownsClient, string prefix, bool optional, ILogger logger)
    : ConfigurationProvider, IDisposable
{
    private LivePrefix? _keys;

    public override void Load()
    {
        if (_keys is not null)
            return;
        _keys = new LivePrefix(client, prefix, Replace, logger);
        try
        {
            // The caller's synchronization context cannot run anything while this call blocks it.
            Task.Run(() => _keys.StartAsync(optional)).GetAwaiter().GetResult();
        }
        catch (EtcdClientException error)
        {
            Dispose();
            throw new InvalidOperationException(
                $"cannot read the configuration {prefix} from etcd: {error.Message}. "
                + "To start without it, pass optional: true to AddEtcd.", error);
        }
    }

    public void Dispose()
    {
        _keys?.Dispose();
        if (ownsClient)
            client.Dispose();
    }

    private void Replace(IEnumerable<(string Key, string Value)> keys)
    {
        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach ((string key, string value) in keys)
            settings[key.Replace("/", ConfigurationPath.KeyDelimiter)] = value;
        if (settings.SequenceEqual(Data))
            return;
        Data = settings;
        try
        {
            OnReload();
        }
        catch (AggregateException error)
        {
            // For example, IOptionsMonitor cannot convert a value. The correction must still arrive.
            logger.LogError(error, "the application rejected the configuration {Prefix}", prefix);
        }
    }
}
