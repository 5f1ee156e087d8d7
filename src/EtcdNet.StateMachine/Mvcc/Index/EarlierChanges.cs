namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// The two revisions at which a key was created or deleted before its <see cref="KeyVersion.LastChange"/>; 0 where
/// unknown. They are kept with the newest version, so that a count at an old revision rarely searches the older ones.
/// </summary>
internal readonly record struct EarlierChanges(long Previous, long BeforePrevious)
{
    /// <summary>The value for a key that was created only once, and so counts as deleted at revision 1.</summary>
    public static EarlierChanges None => new(1, 0);

    /// <summary>Returns the value after another version has followed the newest one.</summary>
    public EarlierChanges After(in KeyVersion newest, in KeyVersion next)
    {
        if (newest.IsTombstone != next.IsTombstone)
            return next.LastChange >= newest.Main ? new(newest.LastChange, Previous) : default;
        return newest.LastChange == next.LastChange ? this : default;
    }

    /// <summary>Returns whether the key exists at a revision, or null if only the older versions can tell.</summary>
    public bool? ExistsAt(long revision, in KeyVersion newest) =>
        revision >= newest.LastChange ? !newest.IsTombstone
        : Previous > 0 && revision >= Previous ? newest.IsTombstone
        : BeforePrevious > 0 && revision >= BeforePrevious ? !newest.IsTombstone
        : null;
}
