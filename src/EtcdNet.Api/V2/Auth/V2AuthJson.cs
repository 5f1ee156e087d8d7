using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// Reads and writes users and roles. As in etcd, field names are case-insensitive, unknown fields are ignored, null is
/// valid everywhere, and input after the first value is ignored.
/// </summary>
internal static partial class V2AuthJson
{
    /// <summary>Parses a user, or returns null if the input is invalid.</summary>
    public static V2User? ReadUser(ReadOnlySpan<byte> json) => Read(json, Json.Default.UserBody, new()) is { } user
        ? new(user.User, user.Password ?? "", user.Roles, user.Grant, user.Revoke)
        : null;

    /// <summary>Parses a role, or returns null if the input is invalid.</summary>
    public static V2Role? ReadRole(ReadOnlySpan<byte> json) => Read(json, Json.Default.RoleBody, new()) is { } role
        ? new(role.Role, Unwrap(role.Permissions) ?? V2Permissions.None, Unwrap(role.Grant), Unwrap(role.Revoke))
        : null;

    /// <summary>Formats a user for the store. The result contains the password hash.</summary>
    public static string StoredUser(V2User user) =>
        JsonSerializer.Serialize(new(user.Name, user.Password, user.Roles), Json.Default.UserBody);

    /// <summary>Formats a user with role names and without a password.</summary>
    public static string User(V2User user) =>
        JsonSerializer.Serialize(new(user.Name, Roles: user.Roles), Json.Default.UserBody);

    /// <summary>Formats a user with the permissions of each role and without a password.</summary>
    public static string UserWithRoles(string name, IReadOnlyCollection<V2Role> roles) =>
        JsonSerializer.Serialize(new(name, roles.Count == 0 ? null : roles.Select(BodyOf)), Json.Default.UserDetails);

    /// <summary>Formats a role.</summary>
    public static string Role(V2Role role) => JsonSerializer.Serialize(BodyOf(role), Json.Default.RoleBody);

    /// <summary>Formats an object with one list of JSON values. An empty list is written as null.</summary>
    public static string Collection(string name, IReadOnlyCollection<string> values) =>
        values.Count == 0 ? $"{{\"{name}\":null}}" : $"{{\"{name}\":[{string.Join(',', values)}]}}";

    /// <summary>Formats an error response.</summary>
    public static string Error(string message) => $"{{\"message\":{new StringBuilder().AppendQuoted(message)}}}";

    private static T? Read<T>(ReadOnlySpan<byte> json, JsonTypeInfo<T> type, T empty)
        where T : class
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            return JsonSerializer.Deserialize(ref reader, type) ?? empty;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static RoleBody BodyOf(V2Role role) =>
        new(role.Name, Wrap(role.Permissions), Wrap(role.Grant), Wrap(role.Revoke));

    private static Access? Wrap(V2Permissions? permissions) => permissions is null ? null : new(permissions);

    private static V2Permissions? Unwrap(Access? access) => access is null ? null : access.Kv ?? V2Permissions.None;

    private sealed record UserBody(
        string User = "", string? Password = null, [property: JsonIgnore(Condition = Never)] string[]? Roles = null,
        string[]? Grant = null, string[]? Revoke = null);

    private sealed record UserDetails(string User, IEnumerable<RoleBody>? Roles);

    private sealed record RoleBody(
        string Role = "", Access? Permissions = null, Access? Grant = null, Access? Revoke = null);

    private sealed record Access(V2Permissions? Kv);

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, PropertyNameCaseInsensitive = true,
        DefaultIgnoreCondition = WhenWritingNull, Converters = [typeof(GoStringConverter)])]
    [JsonSerializable(typeof(UserBody))]
    [JsonSerializable(typeof(UserDetails))]
    private sealed partial class Json : JsonSerializerContext;
}
