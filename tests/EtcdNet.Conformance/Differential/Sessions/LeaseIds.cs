namespace EtcdNet.Conformance.Differential.Sessions;

/// <summary>Allocates lease IDs that are unique across all sessions.</summary>
internal sealed class LeaseIds
{
    private long _next = 100_000;

    /// <summary>Returns unused IDs.</summary>
    public long[] Take(int count) => [.. Enumerable.Range(0, count).Select(_ => _next++)];
}
