using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Auth;

/// <summary>One permission of one role, as a half-open interval of keys. Immutable.</summary>
internal sealed class PermissionEntry
{
    public PermissionEntry(string role, long order, Permission permission)
    {
        (Role, Order, Type, Key) = (role, order, permission.Type, permission.Key.ToArray());
        byte[] rangeEnd = permission.RangeEnd.ToArray();
        // Appending a zero byte to a key gives the next possible key.
        End = Permission.IsOpenEnd(rangeEnd) ? null : rangeEnd.Length == 0 ? [.. Key, 0] : rangeEnd;
        IsVoid = Key.Length == 0 || !RawText.IsExact(role);
        Message = new()
        {
            PermType = (Protocol.Authpb.Permission.Types.Type)Type,
            Key = UnsafeByteOperations.UnsafeWrap(Key),
            RangeEnd = UnsafeByteOperations.UnsafeWrap(rangeEnd),
        };
    }

    public string Role { get; }

    /// <summary>Orders the permissions of a role that have the same start key.</summary>
    public long Order { get; }

    public PermissionType Type { get; }

    public byte[] Key { get; }

    /// <summary>The exclusive end; null for no upper bound.</summary>
    public byte[]? End { get; }

    /// <summary>See <see cref="AuthView.HasVoidPermissions"/>.</summary>
    public bool IsVoid { get; }

    /// <summary>The message that all responses and checkpoints share. It must not be modified.</summary>
    public Protocol.Authpb.Permission Message { get; }

    public Permission Permission => new(Type, Key, Message.RangeEnd.Memory);

    /// <param name="access">Read or Write.</param>
    public bool Allows(PermissionType access) => Type == access || Type == PermissionType.ReadWrite;

    public bool EndsAfter(ReadOnlySpan<byte> key) => End is null || key.SequenceCompareTo(End) < 0;

    /// <summary>The order in which a role stores its permissions.</summary>
    public static int CompareInRole(PermissionEntry one, PermissionEntry other) =>
        one.Key.AsSpan().SequenceCompareTo(other.Key) is not 0 and var byKey ? byKey : one.Order.CompareTo(other.Order);

    /// <summary>An order for the permissions of all roles, in which a role's duplicates are neighbors.</summary>
    public static int CompareByRange(PermissionEntry one, PermissionEntry other)
    {
        int result = one.Key.AsSpan().SequenceCompareTo(other.Key);
        if (result == 0)
            result = one.Message.RangeEnd.Span.SequenceCompareTo(other.Message.RangeEnd.Span);
        if (result == 0)
            result = string.CompareOrdinal(one.Role, other.Role);
        return result != 0 ? result : one.Order.CompareTo(other.Order);
    }
}
