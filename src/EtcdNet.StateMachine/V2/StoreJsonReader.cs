using System.Text.Json;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>Reads the v2 store from the JSON format of etcd's snapshots, without the membership.</summary>
internal static class StoreJsonReader
{
    /// <exception cref="InvalidDataException">The JSON is corrupt.</exception>
    public static (NodeTree Tree, EventHistory History, StoreStatistics Statistics) Read(ReadOnlySpan<byte> json)
    {
        try
        {
            return ReadStore(json);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException)
        {
            throw new InvalidDataException($"the v2 store of the snapshot is damaged: {e.Message}", e);
        }
    }

    private static (NodeTree, EventHistory, StoreStatistics) ReadStore(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = int.MaxValue });
        var tree = new NodeTree();
        var statistics = new StoreStatistics();
        List<V2Event> events = [];
        ulong index = 0;
        Require(reader.Read() && reader.TokenType == JsonTokenType.StartObject, "it is not an object");
        while (NextProperty(ref reader) is { } name)
        {
            if (reader.TokenType == JsonTokenType.Null)
                continue;
            if (name == "Root")
                tree = new NodeTree(ReadNodes(ref reader));
            else if (name == "CurrentIndex")
                index = reader.GetUInt64();
            else if (name == "Stats")
                statistics = ReadStatistics(JsonElement.ParseValue(ref reader));
            else if (name == "WatcherHub")
                events = ReadEvents(JsonElement.ParseValue(ref reader));
            else
                reader.Skip();
        }
        Require(!reader.Read(), "data follows its end");
        return (tree, ToHistory(events, index), statistics);
    }

    /// <summary>Advances to the value of the next property and returns its name, or null at the object's end.</summary>
    private static string? NextProperty(ref Utf8JsonReader reader)
    {
        if (!reader.Read() || reader.TokenType != JsonTokenType.PropertyName)
            return null;
        string? name = reader.GetString();
        reader.Read();
        return name;
    }

    private static StoreNode ReadNodes(ref Utf8JsonReader reader)
    {
        Require(reader.TokenType == JsonTokenType.StartObject, "the root is not an object");
        var root = new StoreNode(null, "");
        // The reader is either in the object of the current node or in that node's "Children" object.
        bool isInChildren = false;
        for (StoreNode? node = root; node is not null;)
        {
            string? name = NextProperty(ref reader);
            if (name is null)
            {
                node = isInChildren ? node : node.Parent;
                isInChildren = !isInChildren;
            }
            else if (!isInChildren)
            {
                isInChildren = ReadField(ref reader, name, node);
            }
            else if (node == root && name == "0")
            {
                reader.Skip();
            }
            else
            {
                Require(reader.TokenType == JsonTokenType.StartObject, "a node is not an object");
                Require(name.Length > 0 && !name.Contains('/'), "a node has an invalid name");
                var child = new StoreNode(node, name);
                // etcd replaces invalid UTF-8 when it saves, so a name can occur twice. The last node wins.
                node.Children![name] = child;
                node = child;
                isInChildren = false;
            }
        }
        Require(IsPermanentDirectory(root), "the root is not a permanent directory");
        Require(
            !root.Children!.TryGetValue("1", out StoreNode? keys) || IsPermanentDirectory(keys),
            "/1 is not a permanent directory");
        return root;
    }

    private static bool IsPermanentDirectory(StoreNode node) => node is { IsDirectory: true, Expiration: 0 };

    /// <summary>Reads one field of a node and returns whether the reader has entered the node's children.</summary>
    private static bool ReadField(ref Utf8JsonReader reader, string name, StoreNode node)
    {
        switch (name)
        {
            case "CreatedIndex":
                node.CreatedIndex = reader.GetUInt64();
                return false;
            case "ModifiedIndex":
                node.ModifiedIndex = reader.GetUInt64();
                return false;
            case "ExpireTime":
                node.Expiration = StoreTime.Parse(reader.GetString());
                return false;
            case "ExpiryPosition":
                node.HeapPosition = reader.GetInt32();
                return false;
            case "Value":
                node.Value = reader.GetString() ?? "";
                return false;
            case "Children" when reader.TokenType != JsonTokenType.Null:
                Require(reader.TokenType == JsonTokenType.StartObject, "the children of a node are not an object");
                node.Children = [];
                return true;
            default:
                reader.Skip();
                return false;
        }
    }

    private static StoreStatistics ReadStatistics(JsonElement json)
    {
        var statistics = new StoreStatistics();
        for (int i = 0; i < StoreStatistics.Names.Count; i++)
            statistics.Values[i] = Field(json, StoreStatistics.Names[i])?.GetUInt64() ?? 0;
        return statistics;
    }

    /// <summary>Returns the events of etcd's ring buffer, oldest first.</summary>
    private static List<V2Event> ReadEvents(JsonElement hub)
    {
        JsonElement? queue = Field(Field(hub, "EventHistory"), "Queue");
        if (Field(queue, "Events") is not { } array)
            return [];
        JsonElement[] slots = [.. array.EnumerateArray()];
        int size = Field(queue, "Size")?.GetInt32() ?? 0;
        int front = Field(queue, "Front")?.GetInt32() ?? 0;
        Require(size >= 0 && size <= slots.Length && front >= 0 && front <= slots.Length, "the history is invalid");
        return [.. Enumerable.Range(front, size).Select(position => ReadEvent(slots[position % slots.Length]))];
    }

    private static V2Event ReadEvent(JsonElement json) => new()
    {
        Action = Field(json, "action")?.GetString() ?? "",
        Node = ReadEventNode(Field(json, "node") ?? throw new JsonException("an event has no node")),
        PrevNode = Field(json, "prevNode") is { } previous ? ReadEventNode(previous) : null,
        Refresh = Field(json, "refresh")?.GetBoolean() ?? false,
    };

    private static V2Node ReadEventNode(JsonElement json)
    {
        var node = new V2Node
        {
            Key = Field(json, "key")?.GetString() ?? "",
            Dir = Field(json, "dir")?.GetBoolean() ?? false,
            Expiration = StoreTime.Parse(Field(json, "expiration")?.GetString()),
            ModifiedIndex = Field(json, "modifiedIndex")?.GetUInt64() ?? 0,
            CreatedIndex = Field(json, "createdIndex")?.GetUInt64() ?? 0,
        };
        if (Field(json, "value")?.GetString() is { } value)
            node.Value = value;
        return node;
    }

    /// <summary>
    /// Builds the event history from the newest events whose indexes are consecutive and end at the store's index.
    /// etcd's history can have gaps after it has installed a snapshot without a history.
    /// </summary>
    private static EventHistory ToHistory(List<V2Event> events, ulong index)
    {
        int first = events.Count;
        while (first > 0 && index > 0 && events[first - 1].Node.ModifiedIndex == index)
        {
            first--;
            index--;
        }
        var history = new EventHistory(index);
        foreach (V2Event change in events.Skip(first))
        {
            string key = change.Node.Key;
            history.Add(key == StorePath.Membership || StorePath.IsBelow(key, StorePath.Membership) ? null : change);
        }
        return history;
    }

    private static JsonElement? Field(JsonElement? json, string name) =>
        json is { } parent && parent.TryGetProperty(name, out var field) && field.ValueKind != JsonValueKind.Null
            ? field
            : null;

    private static void Require(bool condition, string problem)
    {
        if (!condition)
            throw new JsonException(problem);
    }
}
