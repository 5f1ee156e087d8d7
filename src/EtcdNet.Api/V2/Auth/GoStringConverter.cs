using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Treats strings as etcd does: null reads as empty, and stored records have the same escapes.</summary>
internal sealed class GoStringConverter : JsonConverter<string>
{
    public override bool HandleNull => true;

    public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetString() ?? "";

    public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
        writer.WriteRawValue(Encoding.UTF8.GetBytes(new StringBuilder().AppendQuoted(value).ToString()));
}
