using System.Collections.Immutable;

namespace EtcdNet.StateMachine.Auth;

/// <summary>A user account.</summary>
/// <param name="Name">The unique, non-empty name.</param>
/// <param name="PasswordHash">The bcrypt hash as text. If it is empty, no password matches.</param>
/// <param name="Roles">
/// The role names in byte order. A missing role grants nothing; <c>root</c> grants everything.
/// </param>
/// <param name="NoPassword">True if the user can authenticate only with a client certificate.</param>
public sealed record User(
    string Name, ReadOnlyMemory<byte> PasswordHash, ImmutableSortedSet<string> Roles, bool NoPassword)
{
    /// <summary>True if the user has the root role.</summary>
    public bool IsRoot => Roles.Contains(AuthStore.RootName);
}
