namespace EtcdNet.StateMachine.Auth;

/// <summary>The operations that a permission allows. The values match the protobuf enum.</summary>
public enum PermissionType
{
    /// <summary>Allows range and watch requests.</summary>
    Read = 0,

    /// <summary>Allows put and delete requests.</summary>
    Write = 1,

    /// <summary>Allows both reads and writes.</summary>
    ReadWrite = 2,
}

/// <summary>Grants access to a range of keys.</summary>
/// <param name="Type">The allowed operations. An unknown value allows nothing.</param>
/// <param name="Key">The first key. An empty one, which old etcd releases could store, allows nothing.</param>
/// <param name="RangeEnd">
/// The exclusive end of the range. Empty means the single key, and one zero byte means no upper bound.
/// </param>
public sealed record Permission(PermissionType Type, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd)
{
    /// <summary>
    /// Returns true if the start key is not empty and the range can contain at least one key. Permissions can be
    /// granted only for such ranges.
    /// </summary>
    public static bool IsRange(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) =>
        !key.IsEmpty && (rangeEnd.IsEmpty || IsOpenEnd(rangeEnd) || key.SequenceCompareTo(rangeEnd) < 0);

    /// <summary>
    /// Returns true if the range end is a single zero byte, which means that the range has no upper bound.
    /// </summary>
    public static bool IsOpenEnd(ReadOnlySpan<byte> rangeEnd) => rangeEnd is [0];

    /// <summary>
    /// Returns true if granting this permission would leave a role with other access to the same range. A grant
    /// replaces only the role's first permission with the same start key.
    /// </summary>
    public bool LeavesWiderAccess(IEnumerable<Permission> existing) =>
        existing.Where(old => old.Key.Span.SequenceEqual(Key.Span)).Skip(1).Any(IsWidenedBy);

    /// <summary>Returns true if another permission is for the same range, and allows more than this one.</summary>
    internal bool IsWidenedBy(Permission other) => Type != PermissionType.ReadWrite
        && other.IsFor(Key.Span, RangeEnd.Span) && other.Type != Type && Enum.IsDefined(other.Type);

    /// <summary>Returns true if this permission is for exactly the given range.</summary>
    public bool IsFor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) =>
        Key.Span.SequenceEqual(key) && RangeEnd.Span.SequenceEqual(rangeEnd);
}
