using EtcdNet.Protocol.Wire;

namespace EtcdNet.StateMachine.Auth;

/// <summary>The merged permissions of all roles of one user.</summary>
internal sealed class UserPermissions
{
    private readonly KeyIntervals _read;
    private readonly KeyIntervals _write;

    public UserPermissions(User user, IReadOnlyDictionary<string, Role> roles, bool keepsVoid)
    {
        IsRoot = user.IsRoot;
        List<Permission> all = [];
        foreach (string name in user.Roles)
        {
            foreach (Permission permission in roles.GetValueOrDefault(name)?.Permissions ?? [])
            {
                bool isVoid = permission.Key.IsEmpty || !RawText.IsExact(name);
                HasVoid |= isVoid && !IsRoot;
                if (keepsVoid || !isVoid)
                    all.Add(permission);
            }
        }
        _read = new KeyIntervals(all.Where(static permission => permission.Type is PermissionType.Read or PermissionType.ReadWrite));
        _write = new KeyIntervals(all.Where(static permission => permission.Type is PermissionType.Write or PermissionType.ReadWrite));
    }

    /// <summary>True if the user has the root role, which allows everything.</summary>
    public bool IsRoot { get; }

    /// <summary>See <see cref="AuthView.HasVoidPermissions"/>.</summary>
    public bool HasVoid { get; }

    /// <summary>The keys that the user's permissions make readable, regardless of the root role.</summary>
    public KeyIntervals Readable => _read;

    public bool MayRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) => IsRoot || _read.Covers(key, rangeEnd);

    public bool MayWrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) => IsRoot || _write.Covers(key, rangeEnd);
}
