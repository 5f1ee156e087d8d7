namespace EtcdNet.StateMachine.V2;

/// <summary>The kinds of requests that are counted, in the order of <see cref="StoreStatistics.Names"/>.</summary>
internal enum StoreOperation
{
    Get,
    Set,
    Delete,
    Update,
    Create,
    CompareAndSwap,
    CompareAndDelete,
}

/// <summary>The counters of /v2/stats/store.</summary>
internal sealed class StoreStatistics
{
    public static IReadOnlyList<string> Names { get; } =
    [
        "getsSuccess", "getsFail", "setsSuccess", "setsFail", "deleteSuccess", "deleteFail",
        "updateSuccess", "updateFail", "createSuccess", "createFail", "compareAndSwapSuccess", "compareAndSwapFail",
        "compareAndDeleteSuccess", "compareAndDeleteFail", "expireCount",
    ];

    /// <summary>The value for each of <see cref="Names"/>.</summary>
    public ulong[] Values { get; } = new ulong[Names.Count];

    public void Count(StoreOperation operation, bool failed) => Values[2 * (int)operation + (failed ? 1 : 0)]++;

    public void CountExpiry() => Values[^1]++;
}
