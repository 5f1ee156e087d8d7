using System.Text.Json;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// Parses users and roles. As in etcd, field names are case-insensitive, unknown fields are ignored, null is valid
/// everywhere, and input after the first value is ignored.
/// </summary>
internal static class V2AuthJsonReader
{
    /// <summary>Parses a user, or returns null if the input is invalid.</summary>
    public static V2User? User(ReadOnlySpan<byte> json) => Parse(json, static user => new V2User(
        Text(Field(user, "user")), Text(Field(user, "password")), List(Field(user, "roles")),
        List(Field(user, "grant")), List(Field(user, "revoke"))));

    /// <summary>Parses a role, or returns null if the input is invalid.</summary>
    public static V2Role? Role(ReadOnlySpan<byte> json) => Parse(json, static role => new V2Role(
        Text(Field(role, "role")), Permissions(Field(role, "permissions")) ?? V2Permissions.None,
        Permissions(Field(role, "grant")), Permissions(Field(role, "revoke"))));

    private static T? Parse<T>(ReadOnlySpan<byte> json, Func<JsonElement, T> convert)
        where T : class
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            using JsonDocument document = JsonDocument.ParseValue(ref reader);
            return convert(document.RootElement);
        }
        // JsonElement throws InvalidOperationException for a wrong type and for invalid UTF-8.
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    private static bool IsAbsent(JsonElement value) => value.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null;

    private static JsonElement Field(JsonElement parent, string name) => IsAbsent(parent)
        ? default
        : parent.EnumerateObject()
            .Where(property => property.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            .Select(static property => property.Value)
            .LastOrDefault();

    private static string Text(JsonElement value) => IsAbsent(value) ? "" : value.GetString()!;

    private static string[]? List(JsonElement value) =>
        IsAbsent(value) ? null : value.EnumerateArray().Select(Text).ToArray();

    private static V2Permissions? Permissions(JsonElement value)
    {
        if (IsAbsent(value))
            return null;
        JsonElement keys = Field(value, "kv");
        return new V2Permissions(List(Field(keys, "read")), List(Field(keys, "write")));
    }
}
