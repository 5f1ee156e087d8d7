using System.Collections.Concurrent;
using System.Text;
using Google.Protobuf.Reflection;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// The cached field information that JSON conversion needs for a message type. It does not support maps, well-known
/// types or numbers other than plain varints and single doubles and fixed64 values, because the client API has none.
/// </summary>
internal sealed class JsonMessageSchema
{
    private static readonly ConcurrentDictionary<MessageDescriptor, JsonMessageSchema> Shapes = new();

    private readonly Dictionary<string, JsonField> _byName = new(StringComparer.Ordinal);

    private JsonMessageSchema(MessageDescriptor message)
    {
        Fields = [.. message.Fields.InDeclarationOrder().Select(static (field, index) => new JsonField(field, index))];
        foreach (JsonField field in Fields)
        {
            // If one field's JSON name equals another field's proto name, the JSON name wins, as in protojson.
            _byName[field.Descriptor.JsonName] = field;
            _byName.TryAdd(field.Descriptor.Name, field);
        }
    }

    /// <summary>The fields in declaration order, which is also their order in responses.</summary>
    public JsonField[] Fields { get; }

    public static JsonMessageSchema Of(MessageDescriptor message) => Shapes.GetOrAdd(message, static type => new JsonMessageSchema(type));

    /// <summary>The field of a camelCase or snake_case name, or null.</summary>
    public JsonField? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>The field with a number, or null.</summary>
    public JsonField? Find(int number)
    {
        foreach (JsonField field in Fields)
        {
            if (field.Number == number)
                return field;
        }
        return null;
    }
}

/// <summary>A field of a <see cref="JsonMessageSchema"/>.</summary>
internal sealed class JsonField
{
    private static readonly FieldType[] s_types =
        [FieldType.Message, FieldType.Bytes, FieldType.String, FieldType.Bool, FieldType.Enum, FieldType.Int32, FieldType.UInt32, FieldType.Int64, FieldType.UInt64];

    public JsonField(FieldDescriptor descriptor, int index)
    {
        bool isEightBytes = descriptor is { FieldType: FieldType.Double or FieldType.Fixed64, IsRepeated: false };
        if (descriptor.IsMap || !(isEightBytes || s_types.Contains(descriptor.FieldType)))
            throw new NotSupportedException($"{descriptor.FullName} has a type that the gateway does not support");
        Descriptor = descriptor;
        Index = index;
        (Number, Type, IsRepeated) = (descriptor.FieldNumber, descriptor.FieldType, descriptor.IsRepeated);
        ShowsZero = IsRepeated || descriptor.HasPresence;
        Prefix = Encoding.UTF8.GetBytes($"\"{descriptor.Name}\":");
    }

    public FieldDescriptor Descriptor { get; }

    public int Number { get; }

    public FieldType Type { get; }

    public bool IsRepeated { get; }

    /// <summary>Whether a zero or empty value differs from an absent one, and must be written.</summary>
    public bool ShowsZero { get; }

    /// <summary>The schema of the field's message type.</summary>
    public JsonMessageSchema Shape => field ??= JsonMessageSchema.Of(Descriptor.MessageType);

    /// <summary>The index in <see cref="JsonMessageSchema.Fields"/>.</summary>
    public int Index { get; }

    /// <summary>The quoted name and the colon, as written in responses.</summary>
    public byte[] Prefix { get; }
}
