using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>The path and the framed message of a call. No request touches the key of the observed watch.</summary>
internal sealed record Request(string Path, byte[] Body)
{
    private static readonly ByteString s_quietKey = ByteString.CopyFromUtf8("never written");

    public static Request Range { get; } =
        new("/etcdserverpb.KV/Range", GrpcFrames.Encode(new RangeRequest { Key = s_quietKey, Serializable = true }));

    public static Request Watch { get; } = WatchOf(s_quietKey);

    /// <summary>A call that fails as soon as the server has its headers.</summary>
    public static Request Missing { get; } = Range with { Path = "/etcdserverpb.Watch/Missing" };

    public static Request Put(int valueBytes) => PutOf(ByteString.CopyFromUtf8("scratch"), valueBytes);

    public static Request PutOf(ByteString key, int valueBytes) => new(
        "/etcdserverpb.KV/Put",
        GrpcFrames.Encode(new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[valueBytes]) }));

    public static Request WatchOf(ByteString key) =>
        new("/etcdserverpb.Watch/Watch", GrpcFrames.Encode(new WatchRequest { CreateRequest = new() { Key = key } }));
}
