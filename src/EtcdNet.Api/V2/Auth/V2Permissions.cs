using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// The key patterns that a role may read and write. A pattern is an exact key, or a prefix followed by <c>*</c>.
/// Null and empty lists grant the same access, but etcd stores and returns them differently.
/// </summary>
internal sealed record V2Permissions(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string[]? Read,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string[]? Write)
{
    /// <summary>No access.</summary>
    public static V2Permissions None { get; } = new(null, null);

    /// <summary>The permissions of the root role and the initial permissions of the guest role.</summary>
    public static V2Permissions All { get; } = new(["/*"], ["/*"]);

    /// <summary>Whether there are no patterns.</summary>
    [JsonIgnore]
    public bool IsEmpty => Read is null or [] && Write is null or [];

    /// <summary>Returns whether a pattern covers the key. Recursive access requires a prefix pattern.</summary>
    public bool Allows(string key, bool write, bool recursive)
    {
        foreach (string pattern in (write ? Write : Read) ?? [])
        {
            bool matches = pattern.EndsWith('*')
                ? key.AsSpan().StartsWith(pattern.AsSpan(0, pattern.Length - 1), StringComparison.Ordinal)
                : !recursive && pattern.Length > 0 && pattern == key;
            if (matches)
                return true;
        }
        return false;
    }

    /// <summary>Returns a copy with additional patterns.</summary>
    /// <exception cref="V2AuthException">A pattern is already granted.</exception>
    public V2Permissions Grant(V2Permissions? added) =>
        added is null ? this : new(Add(Read, added.Read, "read"), Add(Write, added.Write, "write"));

    /// <summary>Returns a copy without the given patterns. Patterns that are not granted are ignored.</summary>
    public V2Permissions Revoke(V2Permissions? removed) =>
        removed is null ? this : new(Remove(Read, removed.Read), Remove(Write, removed.Write));

    private static string[] Add(string[]? current, string[]? added, string kind)
    {
        HashSet<string> patterns = [.. current ?? []];
        foreach (string pattern in added ?? [])
        {
            if (!patterns.Add(pattern))
            {
                throw new V2AuthException(
                    StatusCodes.Status409Conflict, $"auth: Granting duplicate {kind} permission {pattern}");
            }
        }
        return [.. patterns.Order(V2Names.Order)];
    }

    private static string[] Remove(string[]? current, string[]? removed) =>
        [.. (current ?? []).Except(removed ?? []).Order(V2Names.Order)];
}
