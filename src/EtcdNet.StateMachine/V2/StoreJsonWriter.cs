using System.Buffers;
using System.Text.Json;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>Writes the v2 store in the JSON format of etcd's snapshots.</summary>
internal static class StoreJsonWriter
{
    private const int SegmentChars = 1024;

    public static JsonWriterOptions Options => new() { MaxDepth = int.MaxValue };

    public static void Write(
        Utf8JsonWriter json,
        NodeTree tree,
        EventHistory history,
        StoreStatistics statistics,
        Action<Utf8JsonWriter>? writeMembership)
    {
        json.WriteStartObject();
        json.WritePropertyName("Root");
        BeginNode(json, tree.Root);
        if (writeMembership is not null)
        {
            json.WritePropertyName("0");
            writeMembership(json);
        }
        foreach (StoreNode child in tree.Root.SortedChildren())
        {
            json.WritePropertyName(child.Name);
            WriteSubtreeOfAnyDepth(json, child);
        }
        EndNode(json, tree.Root);
        json.WriteStartObject("WatcherHub");
        WriteHistory(json, history);
        json.WriteEndObject();
        json.WriteNumber("CurrentIndex", history.LastIndex);
        json.WriteStartObject("Stats");
        for (int i = 0; i < StoreStatistics.Names.Count; i++)
            json.WriteNumber(StoreStatistics.Names[i], statistics.Values[i]);
        json.WriteEndObject();
        json.WriteNumber("CurrentVersion", 2);
        json.WriteEndObject();
    }

    private static void WriteSubtreeOfAnyDepth(Utf8JsonWriter json, StoreNode top)
    {
        if (json.Options.MaxDepth == int.MaxValue)
        {
            WriteSubtree(json, top);
            return;
        }
        // Serialize the subtree separately and insert it as raw JSON, so that the nesting limit of the caller's writer
        // does not apply to it.
        var buffer = new ArrayBufferWriter<byte>();
        using (var unlimited = new Utf8JsonWriter(buffer, Options))
            WriteSubtree(unlimited, top);
        json.WriteRawValue(buffer.WrittenSpan, skipInputValidation: true);
    }

    private static void WriteSubtree(Utf8JsonWriter json, StoreNode top)
    {
        var pending = new Stack<(StoreNode Node, bool IsOpen)>();
        pending.Push((top, false));
        while (pending.TryPop(out var next))
        {
            if (next.IsOpen)
            {
                EndNode(json, next.Node);
                continue;
            }
            if (next.Node != top)
                json.WritePropertyName(next.Node.Name);
            BeginNode(json, next.Node);
            pending.Push((next.Node, true));
            StoreNode[] children = next.Node.SortedChildren();
            for (int i = children.Length - 1; i >= 0; i--)
                pending.Push((children[i], false));
        }
    }

    private static void BeginNode(Utf8JsonWriter json, StoreNode node)
    {
        json.WriteStartObject();
        json.WriteString("Path"u8, node.Path);
        json.WriteNumber("CreatedIndex"u8, node.CreatedIndex);
        json.WriteNumber("ModifiedIndex"u8, node.ModifiedIndex);
        json.WriteString("ExpireTime"u8, StoreTime.Format(node.Expiration));
        WriteValue(json, "Value"u8, node.Value);
        // This EtcdNet-specific field preserves the order of nodes with equal expiration times. etcd ignores it.
        if (node.Expiration != 0)
            json.WriteNumber("ExpiryPosition"u8, node.HeapPosition);
        if (node.IsDirectory)
            json.WriteStartObject("Children"u8);
        else
            json.WriteNull("Children"u8);
    }

    // To escape a string in one piece, the writer would take 12 bytes per character from a pool that then keeps them.
    private static void WriteValue(Utf8JsonWriter json, ReadOnlySpan<byte> name, ReadOnlySpan<char> value)
    {
        json.WritePropertyName(name);
        for (; value.Length > SegmentChars; value = value[SegmentChars..])
            json.WriteStringValueSegment(value[..SegmentChars], isFinalSegment: false);
        json.WriteStringValueSegment(value, isFinalSegment: true);
    }

    private static void EndNode(Utf8JsonWriter json, StoreNode node)
    {
        if (node.IsDirectory)
            json.WriteEndObject();
        json.WriteEndObject();
    }

    private static void WriteHistory(Utf8JsonWriter json, EventHistory history)
    {
        json.WriteStartObject("EventHistory");
        json.WriteStartObject("Queue");
        json.WriteStartArray("Events");
        ulong index = history.FirstIndex;
        foreach (V2Event? change in history.Events)
        {
            // etcd needs an event for every index, including those of membership writes.
            WriteEvent(json, change ?? new V2Event
            {
                Action = "set",
                Node = new V2Node { Key = StorePath.Membership, ModifiedIndex = index },
            });
            index++;
        }
        // etcd uses the array as its ring buffer, so the array must have the full capacity.
        for (int i = history.Count; i < EventHistory.Capacity; i++)
            json.WriteNullValue();
        json.WriteEndArray();
        json.WriteNumber("Size", history.Count);
        json.WriteNumber("Front", 0);
        json.WriteNumber("Back", history.Count % EventHistory.Capacity);
        json.WriteNumber("Capacity", EventHistory.Capacity);
        json.WriteEndObject();
        json.WriteNumber("StartIndex", history.FirstIndex);
        json.WriteNumber("LastIndex", history.LastIndex);
        json.WriteEndObject();
    }

    private static void WriteEvent(Utf8JsonWriter json, V2Event change)
    {
        json.WriteStartObject();
        json.WriteString("action"u8, change.Action);
        WriteEventNode(json, "node"u8, change.Node);
        if (change.PrevNode is not null)
            WriteEventNode(json, "prevNode"u8, change.PrevNode);
        if (change.Refresh)
            json.WriteBoolean("refresh"u8, true);
        json.WriteEndObject();
    }

    private static void WriteEventNode(Utf8JsonWriter json, ReadOnlySpan<byte> name, V2Node node)
    {
        json.WriteStartObject(name);
        json.WriteString("key"u8, node.Key);
        if (node.HasValue)
            WriteValue(json, "value"u8, node.Value);
        if (node.Dir)
            json.WriteBoolean("dir"u8, true);
        if (node.Expiration != 0)
            json.WriteString("expiration"u8, StoreTime.Format(node.Expiration));
        json.WriteNumber("modifiedIndex"u8, node.ModifiedIndex);
        json.WriteNumber("createdIndex"u8, node.CreatedIndex);
        json.WriteEndObject();
    }
}
