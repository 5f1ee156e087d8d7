namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>All rows that call a server over the network.</summary>
internal static class ServerRows
{
    public static IEnumerable<WideRow> All =>
    [
        .. RangeRows.All, .. WriteRows.All, .. WatchRows.All, .. LeaseRows.All, .. CoordinationRows.All,
        .. AdminRows.All, .. ConsoleRows.All, .. HttpRows.All, .. SecurityRows.All, .. ClusterRows.All,
    ];
}
