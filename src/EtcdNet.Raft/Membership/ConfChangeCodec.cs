namespace EtcdNet.Raft;

/// <summary>
/// Encodes and decodes <see cref="ConfChange"/> and <see cref="ConfChangeV2"/> entry payloads without a protobuf
/// library, because this project has no dependencies. The bytes match those of etcd up to 3.6 (scalars always written,
/// empty context omitted), so that etcd and EtcdNet members store identical logs.
/// </summary>
public static class ConfChangeCodec
{
    /// <summary>Encodes the payload of an <see cref="EntryType.ConfChange"/> entry.</summary>
    public static byte[] Encode(ConfChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        var writer = new ProtoWriter();
        writer.Varint(1, change.Id);
        writer.Varint(2, (ulong)change.Type);
        writer.Varint(3, change.NodeId);
        if (!change.Context.IsEmpty)
            writer.Bytes(4, change.Context.Span);
        return writer.ToArray();
    }

    /// <summary>Encodes the payload of an <see cref="EntryType.ConfChangeV2"/> entry.</summary>
    public static byte[] Encode(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        var writer = new ProtoWriter();
        writer.Varint(1, (ulong)change.Transition);
        foreach (var single in change.Changes)
        {
            var inner = new ProtoWriter();
            inner.Varint(1, (ulong)single.Type);
            inner.Varint(2, single.NodeId);
            writer.Bytes(2, inner.ToArray());
        }

        if (!change.Context.IsEmpty)
            writer.Bytes(3, change.Context.Span);
        return writer.ToArray();
    }

    /// <summary>Decodes a V1 change. Absent fields are zero, and unknown fields are skipped.</summary>
    /// <exception cref="FormatException">The bytes are not a protobuf message.</exception>
    public static ConfChange Decode(ReadOnlyMemory<byte> data)
    {
        var reader = new ProtoReader(data.Span);
        var change = new ConfChange();
        while (reader.Next(out var field))
        {
            change = field switch
            {
                1 => change with { Id = reader.Varint() },
                2 => change with { Type = (ConfChangeType)reader.Varint() },
                3 => change with { NodeId = reader.Varint() },
                4 => change with { Context = reader.Bytes().ToArray() },
                _ => reader.Skip(change),
            };
        }

        return change;
    }

    /// <summary>Decodes a V2 change. Empty input is the empty change, which leaves a joint configuration.</summary>
    /// <exception cref="FormatException">The bytes are not a protobuf message.</exception>
    public static ConfChangeV2 DecodeV2(ReadOnlyMemory<byte> data)
    {
        var reader = new ProtoReader(data.Span);
        var change = new ConfChangeV2();
        var singles = new List<ConfChangeSingle>();
        while (reader.Next(out var field))
        {
            switch (field)
            {
                case 1:
                    change = change with { Transition = (ConfChangeTransition)reader.Varint() };
                    break;
                case 2:
                    singles.Add(DecodeSingle(reader.Bytes()));
                    break;
                case 3:
                    change = change with { Context = reader.Bytes().ToArray() };
                    break;
                default:
                    reader.Skip();
                    break;
            }
        }

        return change with { Changes = singles };
    }

    /// <summary>Decodes an entry's configuration change as V2. Returns null for other entry types.</summary>
    /// <exception cref="FormatException">The bytes are not a protobuf message.</exception>
    public static ConfChangeV2? DecodeEntry(in Entry entry) => entry.Type switch
    {
        EntryType.ConfChange => Decode(entry.Data).AsV2(),
        EntryType.ConfChangeV2 => DecodeV2(entry.Data),
        _ => null,
    };

    private static ConfChangeSingle DecodeSingle(ReadOnlySpan<byte> data)
    {
        var reader = new ProtoReader(data);
        var single = new ConfChangeSingle();
        while (reader.Next(out var field))
        {
            single = field switch
            {
                1 => single with { Type = (ConfChangeType)reader.Varint() },
                2 => single with { NodeId = reader.Varint() },
                _ => reader.Skip(single),
            };
        }

        return single;
    }
}
