namespace EtcdNet.Protocol.Etcdserverpb;

public sealed partial class LeaseRevokeResponse
{
    /// <summary>The keys that the revocation deleted, for the audit. They are not serialized.</summary>
    internal ReadOnlyMemory<byte>[] DeletedKeys { get; init; } = [];
}
