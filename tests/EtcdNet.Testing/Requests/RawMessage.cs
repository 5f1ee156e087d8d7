using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Testing.Requests;

/// <summary>Builds a protobuf message field by field, including encodings that generated code never produces.</summary>
public sealed class RawMessage
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    /// <summary>Starts from a serialized message.</summary>
    public static RawMessage Of(IMessage message) => new RawMessage().Raw(message.ToByteArray());

    /// <summary>Builds a transaction with an operation at the given nesting depth. Depth 1 is not nested.</summary>
    public static RawMessage Txn(int depth, RequestOp operation)
    {
        byte[] inner = new TxnRequest { Success = { operation } }.ToByteArray();
        var heads = new List<byte[]>();
        int length = inner.Length;
        for (int level = 1; level < depth; level++)
        {
            byte[] txn = Head(RequestOp.RequestTxnFieldNumber, length);
            byte[] op = Head(TxnRequest.SuccessFieldNumber, txn.Length + length);
            heads.Add([.. op, .. txn]);
            length += op.Length + txn.Length;
        }
        var message = new RawMessage();
        for (int i = heads.Count - 1; i >= 0; i--)
            message.Raw(heads[i]);
        return message.Raw(inner);
    }

    /// <summary>Appends already encoded fields.</summary>
    public RawMessage Raw(ReadOnlySpan<byte> fields)
    {
        _bytes.Write(fields);
        return this;
    }

    /// <summary>Appends a length-delimited field.</summary>
    public RawMessage Bytes(int number, ReadOnlySpan<byte> value) => Raw(Head(number, value.Length)).Raw(value);

    /// <summary>Appends a varint field.</summary>
    public RawMessage Number(int number, ulong value) => Tag(number, WireFormat.WireType.Varint).Raw(Varint(value));

    /// <summary>Appends a fixed64 field.</summary>
    public RawMessage Fixed(int number, ulong value) => Tag(number, WireFormat.WireType.Fixed64).Raw(BitConverter.GetBytes(value));

    /// <summary>Appends empty groups nested to the given depth.</summary>
    public RawMessage Groups(int number, int depth)
    {
        for (int level = 0; level < depth; level++)
            Tag(number, WireFormat.WireType.StartGroup);
        for (int level = 0; level < depth; level++)
            Tag(number, WireFormat.WireType.EndGroup);
        return this;
    }

    public byte[] ToArray() => _bytes.WrittenSpan.ToArray();

    private static byte[] Head(int number, int length) =>
        [.. Varint(WireFormat.MakeTag(number, WireFormat.WireType.LengthDelimited)), .. Varint((ulong)length)];

    private static byte[] Varint(ulong value)
    {
        var bytes = new List<byte>();
        for (; value > 0x7f; value >>= 7)
            bytes.Add((byte)(value | 0x80));
        return [.. bytes, (byte)value];
    }

    private RawMessage Tag(int number, WireFormat.WireType type) => Raw(Varint(WireFormat.MakeTag(number, type)));
}
