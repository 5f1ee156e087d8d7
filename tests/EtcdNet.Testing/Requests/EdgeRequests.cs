using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Testing.Requests;

/// <summary>
/// Generates borderline requests for the unary RPCs: extreme numbers, invalid UTF-8, unknown enum values, unknown or
/// duplicate fields, groups, transactions at the depth and length limits, and requests near the size limit. Many of
/// them are valid.
/// </summary>
public sealed class EdgeRequests(Random random)
{
    /// <summary>The default of <c>--max-request-bytes</c>.</summary>
    private const int RequestBytesMax = 1_572_864;

    // Without a limit, nested transactions would grow indefinitely.
    private const int FieldsMax = 1000;

    // No etcd request uses this field number.
    private const int Unknown = 1000;

    // Members dial added or updated peer URLs, so tests must choose those URLs themselves.
    private static readonly string[] _excluded = ["MemberAdd", "MemberUpdate"];

    private static readonly MethodDescriptor[] _methods =
    [
        .. new[] { RpcReflection.Descriptor, V3LockReflection.Descriptor, V3ElectionReflection.Descriptor }
            .SelectMany(static file => file.Services).SelectMany(static service => service.Methods)
            .Where(static method => !method.IsClientStreaming && !method.IsServerStreaming && !_excluded.Contains(method.Name)),
    ];

    private static readonly MethodDescriptor[] _keyValue = [.. _methods.Where(static method => method.Service.Name == "KV" && method.Name != "Compact")];

    private static readonly int[] _depths = [1, 2, 48, 49, 50, 51, 99, 100, 127, 128, 129];
    private static readonly int[] _groupDepths = [1, 2, 98, 99, 100, 101, 20_000];
    private static readonly int[] _counts = [0, 1, 2, 3, 127, 128, 129];
    private static readonly long[] _numbers = [0, 1, 2, 3, -1, int.MinValue, int.MaxValue, 9_000_000_000, long.MinValue, long.MaxValue];
    private static readonly byte[][] _texts =
    [
        [], [0], [0xff], [0xed, 0xa0, 0x80], [0xc0, 0x80], "\uFFFD"u8.ToArray(), "\U0001F512"u8.ToArray(), "a b\n"u8.ToArray(), new byte[5000],
    ];

    private int _names;
    private int _fields;

    /// <summary>Returns the next request and its RPC path.</summary>
    public (string Path, byte[] Request) Next()
    {
        _fields = 0;
        MethodDescriptor method = Pick(random.Next(2) == 0 ? _keyValue : _methods);
        return ($"/{method.Service.FullName}/{method.Name}", method.Name switch
        {
            "Put" when random.Next(100) == 0 => JustSmallEnough(),
            "Txn" when random.Next(2) == 0 => Decorate(RawMessage.Txn(Pick(_depths), Operation())).ToArray(),
            _ => Message(method.InputType),
        });
    }

    /// <summary>Randomly appends an unknown field.</summary>
    public RawMessage Decorate(RawMessage message) => random.Next(12) switch
    {
        0 => message.Number(Unknown, ulong.MaxValue),
        1 => message.Fixed(Unknown, ulong.MaxValue),
        2 => message.Bytes(Unknown, Pick(_texts)),
        3 or 4 => message.Groups(Unknown, Pick(_groupDepths)),
        _ => message,
    };

    private byte[] JustSmallEnough()
    {
        // Leave space for the key, the length prefixes and the header that the server adds.
        byte[] value = new byte[RequestBytesMax - random.Next(20, 60)];
        return RawMessage.Of(new PutRequest { Key = Key(), Value = ByteString.CopyFrom(value) }).ToArray();
    }

    private RequestOp Operation() => random.Next(4) switch
    {
        0 => new RequestOp { RequestRange = new RangeRequest { Key = Key() } },
        1 => new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Key(), PrevKv = true } },
        _ => new RequestOp { RequestPut = new PutRequest { Key = Key(), Value = Key() } },
    };

    private ByteString Key() => ByteString.CopyFromUtf8(((char)random.Next('a', 'k')).ToString());

    private byte[] Message(MessageDescriptor type)
    {
        var message = new RawMessage();
        foreach (FieldDescriptor field in type.Fields.InFieldNumberOrder().OrderBy(_ => random.Next()))
        {
            // Set one field of a oneof on average, and occasionally several.
            if (field.ContainingOneof is { } union && random.Next(union.Fields.Count) != 0)
                continue;
            int count = field.IsRepeated ? Pick(random.Next(10) == 0 ? _counts : _counts[..4]) : IsNeeded(field) ? 1 : random.Next(3) == 0 ? 1 : 0;
            if (count == 1 && random.Next(20) == 0)
                count = 2;
            for (int i = 0; i < count && ++_fields < FieldsMax; i++)
                Add(message, field);
        }
        return Decorate(message).ToArray();
    }

    /// <summary>
    /// Returns whether a field is always set, because requests without it are almost always rejected.
    /// </summary>
    private static bool IsNeeded(FieldDescriptor field) => field.Name is "key" or "name" or "role" or "user" or "perm" or "TTL" or "ID" or "password";

    private void Add(RawMessage message, FieldDescriptor field)
    {
        bool usual = random.Next(5) != 0;
        switch (field.FieldType)
        {
            case FieldType.Message:
                message.Bytes(field.FieldNumber, Message(field.MessageType));
                break;
            case FieldType.Bytes when field.Name == "name":
                // Use a unique lock or election name, so that the request never blocks.
                message.Bytes(field.FieldNumber, Encoding.UTF8.GetBytes($"n{++_names}"));
                break;
            case FieldType.Bytes:
                message.Bytes(field.FieldNumber, usual ? Key().Span : Pick(_texts));
                break;
            case FieldType.String:
                message.Bytes(field.FieldNumber, usual ? Encoding.UTF8.GetBytes($"u{random.Next(4)}") : Pick(_texts));
                break;
            case FieldType.Enum:
                message.Number(field.FieldNumber, usual ? (ulong)random.Next(field.EnumType.Values.Count) : (ulong)Pick(_numbers));
                break;
            case FieldType.Bool:
                message.Number(field.FieldNumber, (ulong)(usual ? random.Next(2) : 7));
                break;
            default:
                message.Number(field.FieldNumber, (ulong)(usual ? random.Next(6) * (field.Name == "TTL" ? 1000 : 1) : Pick(_numbers)));
                break;
        }
    }

    private T Pick<T>(T[] from) => from[random.Next(from.Length)];
}
