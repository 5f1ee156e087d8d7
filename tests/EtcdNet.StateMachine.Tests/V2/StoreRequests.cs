using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.StateMachine.Tests.V2;

/// <summary>Shorthands for requests to a <see cref="V2Store"/>.</summary>
internal static class StoreRequests
{
    /// <summary>2023-11-14T22:13:20Z in Unix nanoseconds.</summary>
    public const long Now = 1_700_000_000_000_000_000;

    public static V2Result Put(this V2Store store, string path, string value = "v", long expiration = 0) =>
        store.Apply(new Request { Method = "PUT", Path = path, Val = value, Expiration = expiration });

    public static V2Result DeleteTree(this V2Store store, string path) =>
        store.Apply(new Request { Method = "DELETE", Path = path, Recursive = true });

    public static V2Result Sync(this V2Store store, long time) =>
        store.Apply(new Request { Method = "SYNC", Time = time });

    public static ulong Counter(this V2Store store, string name) =>
        store.Statistics().Single(counter => counter.Key == name).Value;

    /// <summary>Reads the pending events of a watch and returns the action and key of each.</summary>
    public static string Drain(this V2Watch watch)
    {
        var events = new List<string>();
        while (watch.Events.TryRead(out V2Event? change))
            events.Add($"{change.Action} {change.Node.Key}");
        return string.Join(", ", events);
    }
}
