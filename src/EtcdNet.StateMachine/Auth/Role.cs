using System.Collections.Immutable;

namespace EtcdNet.StateMachine.Auth;

/// <summary>A named list of permissions.</summary>
/// <param name="Name">The unique, non-empty name.</param>
/// <param name="Permissions">The permissions, sorted by start key.</param>
public sealed record Role(string Name, ImmutableArray<Permission> Permissions);
