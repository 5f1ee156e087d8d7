namespace EtcdNet.Hosting.Discovery;

/// <summary>This member cannot join the new cluster, and a retry would not help.</summary>
/// <param name="message">Starts with etcd's message where one exists.</param>
internal sealed class DiscoveryException(string message) : Exception(message);
