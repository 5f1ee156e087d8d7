using EtcdNet.Protocol.Wire;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// A strict reader for the protobuf fields of a message from the network. Byte fields are returned as slices of the
/// buffer, not as copies.
/// </summary>
/// <remarks>Every method throws <see cref="InvalidDataException"/> for malformed input.</remarks>
internal ref struct WireReader(ReadOnlyMemory<byte> data)
{
    private FieldReader _fields = new(data.Span);
    private int _wireType;

    public bool Next(out int field)
    {
        field = 0;
        if (_fields.AtEnd)
            return false;
        var tag = Raw();
        field = (int)Math.Min(tag >> 3, int.MaxValue);
        _wireType = (int)(tag & 7);
        return field > 0 ? true : throw new InvalidDataException("protobuf field number 0");
    }

    public ulong Varint()
    {
        Expect(0);
        return Raw();
    }

    public ReadOnlyMemory<byte> Bytes()
    {
        Expect(2);
        return _fields.TryReadBytes(out var bytes) ? data.Slice(_fields.Position - bytes.Length, bytes.Length) : throw Malformed();
    }

    /// <summary>A repeated number, packed or not.</summary>
    public void Numbers(List<ulong> into)
    {
        if (_wireType != 2)
        {
            into.Add(Varint());
            return;
        }

        var packed = new WireReader(Bytes());
        while (!packed._fields.AtEnd)
            into.Add(packed.Raw());
    }

    /// <summary>Skips an unknown field, which a newer member may have written. Groups are rejected.</summary>
    public void Skip()
    {
        if (_wireType is not (0 or 1 or 2 or 5))
            throw new InvalidDataException($"protobuf wire type {_wireType}");
        if (!_fields.TrySkip((uint)_wireType))
            throw Malformed();
    }

    private readonly void Expect(int wireType)
    {
        if (_wireType != wireType)
            throw new InvalidDataException($"protobuf wire type {_wireType} instead of {wireType}");
    }

    private ulong Raw() => _fields.TryReadVarint(out var value) ? value : throw Malformed();

    private static InvalidDataException Malformed() => new("protobuf message is truncated, or a number in it is too long");
}
