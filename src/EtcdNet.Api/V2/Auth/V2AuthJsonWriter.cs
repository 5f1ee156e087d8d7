using System.Text;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Formats users and roles with etcd's field order and escaping.</summary>
internal static class V2AuthJsonWriter
{
    /// <summary>Formats a user for the store. The result contains the password hash.</summary>
    public static string StoredUser(V2User user) =>
        "{\"user\":" + Quote(user.Name) + ",\"password\":" + Quote(user.Password)
        + ",\"roles\":" + Strings(user.Roles) + "}";

    /// <summary>Formats a user with role names and without a password.</summary>
    public static string User(V2User user) =>
        "{\"user\":" + Quote(user.Name) + ",\"roles\":" + Strings(user.Roles) + "}";

    /// <summary>Formats a user with the permissions of each role and without a password.</summary>
    public static string UserWithRoles(string name, IReadOnlyCollection<V2Role> roles) =>
        "{\"user\":" + Quote(name) + (roles.Count == 0 ? "" : ",\"roles\":" + List(roles.Select(Role))) + "}";

    /// <summary>Formats a role.</summary>
    public static string Role(V2Role role) =>
        "{\"role\":" + Quote(role.Name) + Field("permissions", role.Permissions) + Field("grant", role.Grant)
        + Field("revoke", role.Revoke) + "}";

    /// <summary>Formats an object with one list of JSON values. An empty list is written as null.</summary>
    public static string Collection(string name, IReadOnlyCollection<string> values) =>
        "{" + Quote(name) + ":" + (values.Count == 0 ? "null" : List(values)) + "}";

    /// <summary>Formats an error response.</summary>
    public static string Error(string message) => "{\"message\":" + Quote(message) + "}";

    private static string Field(string name, V2Permissions? value) => value is null
        ? ""
        : "," + Quote(name) + ":{\"kv\":{\"read\":" + Strings(value.Read) + ",\"write\":" + Strings(value.Write) + "}}";

    private static string Strings(string[]? values) => values is null ? "null" : List(values.Select(Quote));

    private static string List(IEnumerable<string> values) => "[" + string.Join(',', values) + "]";

    private static string Quote(string value)
    {
        var json = new StringBuilder("\"", value.Length + 2);
        foreach (char character in value)
        {
            _ = character switch
            {
                '"' or '\\' => json.Append('\\').Append(character),
                '\b' => json.Append("\\b"),
                '\f' => json.Append("\\f"),
                '\n' => json.Append("\\n"),
                '\r' => json.Append("\\r"),
                '\t' => json.Append("\\t"),
                < ' ' or '<' or '>' or '&' or '\u2028' or '\u2029' => json.Append($"\\u{(int)character:x4}"),
                _ => json.Append(character),
            };
        }
        return json.Append('"').ToString();
    }
}
