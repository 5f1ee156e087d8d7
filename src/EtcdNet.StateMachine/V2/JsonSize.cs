using System.Buffers;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>Upper bounds of the size of nodes and events in snapshot JSON, whether EtcdNet or etcd writes it.</summary>
internal static class JsonSize
{
    // The maximum bytes that a node's property names, punctuation, numbers and timestamp take in JSON.
    private const int NodeOverhead = 200;
    private const int EventOverhead = 80;
    private const int EscapeLength = 6;

    private static readonly SearchValues<char> s_unescaped =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 !#$%()*,-./:;=?@[]^_{|}~");

    public static long Of(StoreNode node) => NodeOverhead + Of(node.Name) + Of(node.Path) + Of(node.Value);

    /// <summary>
    /// Returns an upper bound on an event's size in JSON. Null stands for a write to the membership data.
    /// </summary>
    public static long Of(V2Event? change) =>
        EventOverhead + (change is null ? NodeOverhead : Of(change.Node) + Of(change.PrevNode));

    public static long Of(string text)
    {
        long size = text.Length;
        ReadOnlySpan<char> rest = text;
        while (rest.IndexOfAnyExcept(s_unescaped) is >= 0 and int escaped)
        {
            size += EscapeLength - 1;
            rest = rest[(escaped + 1)..];
        }
        return size;
    }

    private static long Of(V2Node? node) => node is null ? 0 : NodeOverhead + Of(node.Key) + Of(node.Value);
}
