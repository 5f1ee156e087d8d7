using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.Client;

/// <summary>A key with its value.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="CreateRevision">The revision that created the key.</param>
/// <param name="ModRevision">The revision of the last change.</param>
/// <param name="Version">The number of writes since the key was created.</param>
/// <param name="Lease">The ID of the lease with which the key expires; zero for none.</param>
public sealed record Entry(Bytes Key, Bytes Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    internal static Entry Of(KeyValue pair) =>
        new(pair.Key, pair.Value, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);
}
