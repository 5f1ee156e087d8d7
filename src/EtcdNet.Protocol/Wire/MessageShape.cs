using System.Collections.Concurrent;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Protocol.Wire;

/// <summary>What may stand in a message of one type, as a descriptor that is quick to ask.</summary>
public sealed class MessageShape
{
    private static readonly ConcurrentDictionary<MessageDescriptor, MessageShape> s_shapes = new();

    // Numbers below it have a tag of one byte, the shortest there is.
    private const int ShortNumbers = 16;

    private readonly Field?[] _fields;

    private MessageShape(MessageDescriptor type)
    {
        IList<FieldDescriptor> fields = type.Fields.InFieldNumberOrder();
        _fields = new Field?[fields.Count == 0 ? 0 : fields[^1].FieldNumber + 1];
        foreach (FieldDescriptor field in fields)
            _fields[field.FieldNumber] = new Field(field);
        FreeNumber = Enumerable.Range(1, ShortNumbers - 1).FirstOrDefault(number => number >= _fields.Length || _fields[number] is null);
    }

    /// <summary>The number of no field, with a tag of one byte; 0 when all such numbers are taken.</summary>
    internal int FreeNumber { get; }

    /// <summary>The shape of a type of message.</summary>
    public static MessageShape Of(MessageDescriptor type) => s_shapes.GetOrAdd(type, static type => new MessageShape(type));

    /// <summary>The field that a tag means; null when the type has none with this number and wire type.</summary>
    internal Field? Find(uint tag)
    {
        int number = WireFormat.GetTagFieldNumber(tag);
        return number < _fields.Length && _fields[number] is { } field && field.IsWrittenAs(WireFormat.GetTagWireType(tag)) ? field : null;
    }

    /// <summary>A field of a message.</summary>
    internal sealed class Field(FieldDescriptor descriptor)
    {
        private readonly WireFormat.WireType _wireType = WireTypeOf(descriptor.FieldType);
        private readonly bool _isMessage = descriptor.FieldType == FieldType.Message;
        private MessageShape? _message;

        /// <summary>True for text: the only thing that may be read as something else than what was written.</summary>
        public bool IsText { get; } = descriptor.FieldType == FieldType.String;

        /// <summary>The shape of the message in this field; null when it holds none.</summary>
        public MessageShape? Message => _isMessage ? _message ??= Of(descriptor.MessageType) : null;

        /// <summary>Repeated numbers may be packed or not, and are read either way.</summary>
        public bool IsWrittenAs(WireFormat.WireType type) =>
            type == _wireType || (type == WireFormat.WireType.LengthDelimited && descriptor.IsRepeated);

        private static WireFormat.WireType WireTypeOf(FieldType type) => type switch
        {
            FieldType.Fixed64 or FieldType.SFixed64 or FieldType.Double => WireFormat.WireType.Fixed64,
            FieldType.Fixed32 or FieldType.SFixed32 or FieldType.Float => WireFormat.WireType.Fixed32,
            FieldType.String or FieldType.Bytes or FieldType.Message => WireFormat.WireType.LengthDelimited,
            FieldType.Group => WireFormat.WireType.StartGroup,
            _ => WireFormat.WireType.Varint,
        };
    }
}
