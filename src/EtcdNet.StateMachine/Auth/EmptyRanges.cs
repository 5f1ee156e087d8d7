namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Authorizes the empty ranges of one view. That needs a <see cref="PermissionTree"/> with all permissions of the user.
/// Such requests are rare, so only one tree is built at a time, and the last ones stay only until they are collected.
/// </summary>
internal sealed class EmptyRanges
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PermissionType, (User User, WeakReference<PermissionTree> Tree)> _last = [];

    public bool Allows(
        User user, UserPermissions permissions, PermissionType access, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        lock (_gate)
        {
            if (!_last.TryGetValue(access, out var last) || !ReferenceEquals(last.User, user)
                || !last.Tree.TryGetTarget(out PermissionTree? tree))
            {
                tree = new PermissionTree(permissions.Entries(access));
                _last[access] = (user, new WeakReference<PermissionTree>(tree));
            }
            return tree.Allows(key, end);
        }
    }
}
