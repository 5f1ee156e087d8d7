namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// The union of the permissions of one user's roles, regardless of the root role. It is evaluated on the indexes that
/// all users share, so it takes no memory. An access is <c>Read</c> or <c>Write</c>.
/// </summary>
internal readonly struct UserPermissions(AuthTables tables, User user, bool keepsVoid)
{
    // Up to this many roles, searching each of them is faster than searching the permissions of all roles.
    private const int FewRoles = 2;

    /// <summary>Returns true if a permission counts for this user.</summary>
    public bool Has(PermissionEntry entry) => (keepsVoid || !entry.IsVoid) && user.Roles.Contains(entry.Role);

    /// <summary>
    /// Returns true if every key of a range is in some permission. An empty range is treated as its start key.
    /// </summary>
    public bool Covers(PermissionType access, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        while (Find(access, key) is { } entry)
        {
            if (rangeEnd.IsEmpty || entry.End is not { } end)
                return true;
            if (!Permission.IsOpenEnd(rangeEnd) && rangeEnd.SequenceCompareTo(end) <= 0)
                return true;
            key = end;
        }
        return false;
    }

    /// <summary>Lists the permissions for an access in etcd's order, which is role by role.</summary>
    public IEnumerable<PermissionEntry> Entries(PermissionType access)
    {
        foreach (string name in user.Roles)
        {
            foreach (PermissionEntry entry in tables.Roles.GetValueOrDefault(name)?.Index.Entries() ?? [])
            {
                if (entry.Allows(access) && Has(entry))
                    yield return entry;
            }
        }
    }

    /// <summary>Returns the readable keys as sorted, disjoint intervals. A null end means no upper bound.</summary>
    public List<(byte[] Begin, byte[]? End)> MergeReadable()
    {
        List<(byte[] Begin, byte[]? End)> merged = [];
        var byKey = Comparer<PermissionEntry>.Create(PermissionEntry.CompareInRole);
        foreach (PermissionEntry entry in Entries(PermissionType.Read).Order(byKey))
        {
            if (merged.Count == 0 || (merged[^1].End is { } last && last.AsSpan().SequenceCompareTo(entry.Key) < 0))
                merged.Add((entry.Key, entry.End));
            else if (merged[^1].End is { } end && entry.EndsAfter(end))
                merged[^1] = (merged[^1].Begin, entry.End);
        }
        return merged;
    }

    // The cost is logarithmic, times the number of the user's roles or of the permissions for the key if that is less.
    private PermissionEntry? Find(PermissionType access, ReadOnlySpan<byte> key)
    {
        int roles = user.Roles.Count, skips = roles;
        if (roles > FewRoles)
        {
            PermissionEntry? entry = tables.Permissions.Find(key, access, this, ref skips);
            if (skips >= 0)
                return entry;
        }
        skips = int.MaxValue;
        for (int i = 0; i < roles; i++)
        {
            if (tables.Roles.TryGetValue(user.Roles[i], out Role? role)
                && role.Index.Find(key, access, this, ref skips) is { } entry)
                return entry;
        }
        return null;
    }
}
