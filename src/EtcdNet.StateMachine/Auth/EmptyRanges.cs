namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Authorizes the empty ranges of one view. That needs a <see cref="PermissionTree"/> with all permissions of the user.
/// Such requests are rare, so only one tree is built at a time, and recent ones stay only until they are collected.
/// </summary>
internal sealed class EmptyRanges
{
    private const int TreesMax = 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<(string User, PermissionType Access), WeakReference<PermissionTree>> _trees = [];

    public bool Allows(
        User user, UserPermissions permissions, PermissionType access, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        lock (_gate)
        {
            if (!_trees.TryGetValue((user.Name, access), out var kept) || !kept.TryGetTarget(out PermissionTree? tree))
            {
                if (_trees.Count >= TreesMax)
                    _trees.Clear();
                tree = new PermissionTree(permissions.Entries(access));
                _trees[(user.Name, access)] = new WeakReference<PermissionTree>(tree);
            }
            return tree.Allows(key, end);
        }
    }
}
