using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Client;

/// <summary>Creates the usual parts of a <see cref="TxnRequest"/>.</summary>
public static class Txn
{
    /// <summary>Holds if a key has not changed since an entry was read, or for null, if it does not exist.</summary>
    public static Compare Unchanged(Bytes key, Entry? entry) =>
        new() { Key = key.Wire, Target = Compare.Types.CompareTarget.Mod, ModRevision = entry?.ModRevision ?? 0 };

    /// <summary>Reads a key.</summary>
    public static RequestOp Get(Bytes key) => new() { RequestRange = new() { Key = key.Wire } };

    /// <summary>Sets a key's value.</summary>
    public static RequestOp Put(Bytes key, Bytes value) =>
        new() { RequestPut = new() { Key = key.Wire, Value = value.Wire } };

    /// <summary>Deletes a key.</summary>
    public static RequestOp Delete(Bytes key) => new() { RequestDeleteRange = new() { Key = key.Wire } };
}
