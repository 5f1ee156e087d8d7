using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// A stored user, whose <c>Password</c> is a bcrypt hash, or a request to create or change a user, whose
/// <c>Password</c> is plain text.
/// </summary>
internal sealed record V2User(
    string Name, string Password, string[]? Roles, string[]? Grant = null, string[]? Revoke = null)
{
    /// <summary>Whether the user has the root role.</summary>
    public bool HasRootRole => Roles is not null && Array.IndexOf(Roles, V2Names.Root) >= 0;

    /// <summary>Adds the root role if this is the root user, who cannot lose that role.</summary>
    public V2User WithImpliedRole() =>
        Name == V2Names.Root && !HasRootRole ? this with { Roles = [.. Roles ?? [], V2Names.Root] } : this;

    /// <summary>Returns a copy with roles granted and then revoked.</summary>
    /// <exception cref="V2AuthException">The user already has a granted role or lacks a revoked role.</exception>
    public V2User ChangeRoles(string[]? granted, string[]? revoked)
    {
        HashSet<string> roles = [.. Roles ?? []];
        foreach (string role in granted ?? [])
        {
            if (!roles.Add(role))
                throw Conflict($"auth: Granting duplicate role {role} for user {Name}");
        }
        foreach (string role in revoked ?? [])
        {
            if (!roles.Remove(role))
                throw Conflict($"auth: Revoking ungranted role {role} for user {Name}");
        }
        return new V2User(Name, Password, [.. roles.Order(V2Names.Order)]);
    }

    /// <summary>Returns only the name, so that the password cannot reach a log.</summary>
    public override string ToString() => Name;

    private static V2AuthException Conflict(string message) => new(StatusCodes.Status409Conflict, message);
}
