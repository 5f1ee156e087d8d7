using System.Collections.Concurrent;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Protocol.Wire;

/// <summary>Describes the fields of a message type, with faster lookups than a protobuf descriptor.</summary>
public sealed class MessageSchema
{
    private static readonly ConcurrentDictionary<MessageDescriptor, MessageSchema> s_shapes = new();

    // Field numbers below this value have a one-byte tag.
    private const int ShortNumbers = 16;

    private readonly Field?[] _fields;

    private MessageSchema(MessageDescriptor type)
    {
        IList<FieldDescriptor> fields = type.Fields.InFieldNumberOrder();
        _fields = new Field?[fields.Count == 0 ? 0 : fields[^1].FieldNumber + 1];
        foreach (FieldDescriptor field in fields)
            _fields[field.FieldNumber] = new Field(field);
        FreeNumber = Enumerable.Range(1, ShortNumbers - 1).FirstOrDefault(number => number >= _fields.Length || _fields[number] is null);
    }

    /// <summary>
    /// An unused field number with a one-byte tag, or 0 if all such numbers are in use. <c>UnknownGroups</c> gives this
    /// number to the groups that it rewrites, so that the parser skips them.
    /// </summary>
    internal int FreeNumber { get; }

    /// <summary>Returns the cached schema of a message type.</summary>
    public static MessageSchema Of(MessageDescriptor type) => s_shapes.GetOrAdd(type, static type => new MessageSchema(type));

    /// <summary>Returns the field for a tag, or null if no field has that number and wire type.</summary>
    internal Field? Find(uint tag)
    {
        int number = WireFormat.GetTagFieldNumber(tag);
        return number < _fields.Length && _fields[number] is { } field && field.IsWrittenAs(WireFormat.GetTagWireType(tag)) ? field : null;
    }

    /// <summary>Returns whether a field has the number in a tag, regardless of the wire type.</summary>
    internal bool HasNumberOf(uint tag) => _fields.ElementAtOrDefault(WireFormat.GetTagFieldNumber(tag)) is not null;

    /// <summary>A field of a message.</summary>
    internal sealed class Field(FieldDescriptor descriptor)
    {
        private readonly WireFormat.WireType _wireType = WireTypeOf(descriptor.FieldType);
        private readonly bool _isMessage = descriptor.FieldType == FieldType.Message;
        private MessageSchema? _message;

        /// <summary>True for string fields, the only type that may change in a serialization round trip.</summary>
        public bool IsText { get; } = descriptor.FieldType == FieldType.String;

        /// <summary>The schema of the nested message, or null if this is not a message field.</summary>
        public MessageSchema? Message => _isMessage ? _message ??= Of(descriptor.MessageType) : null;

        /// <summary>
        /// Returns true if the field accepts the wire type. Repeated numbers may be packed or unpacked.
        /// </summary>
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
