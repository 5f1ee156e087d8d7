namespace EtcdNet.StateMachine.Auth;

/// <summary>A named list of permissions. Immutable.</summary>
public sealed class Role
{
    internal Role(string name, PermissionIndex index) => (Name, Index) = (name, index);

    /// <summary>The unique, non-empty name.</summary>
    public string Name { get; }

    /// <summary>The permissions, sorted by start key.</summary>
    public IEnumerable<Permission> Permissions => Index.Entries().Select(static entry => entry.Permission);

    internal PermissionIndex Index { get; }

    /// <summary>Returns the permission that a grant replaces: the first with its key, if it has its range.</summary>
    internal PermissionEntry? ReplacedBy(Permission granted) =>
        Index.Entries(new PermissionEntry(Name, long.MinValue, granted)).FirstOrDefault() is { } first
        && first.Permission.IsFor(granted.Key.Span, granted.RangeEnd.Span) ? first : null;
}
