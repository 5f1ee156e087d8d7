using System.Text.Json;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary>
/// Writes responses as <c>etcdctl -w json</c> does: one line each, with base64 bytes, plain numbers and no zero values.
/// </summary>
internal static class EtcdctlJson
{
    public static void Write(Stream output, PutResponse response) =>
        WriteLine(output, json => WriteHeader(json, "header", response.Header));

    public static void Write(Stream output, DeleteRangeResponse response) => WriteLine(output, json =>
    {
        WriteHeader(json, "header", response.Header);
        WriteNumber(json, "deleted", response.Deleted);
    });

    public static void Write(Stream output, RangeResponse response) => WriteLine(output, json =>
    {
        WriteHeader(json, "header", response.Header);
        if (response.Kvs.Count > 0)
        {
            json.WriteStartArray("kvs");
            foreach (KeyValue pair in response.Kvs)
                WritePair(json, pair);
            json.WriteEndArray();
        }
        if (response.More)
            json.WriteBoolean("more", true);
        WriteNumber(json, "count", response.Count);
    });

    // etcdctl prints its client library's own type here, whose fields are capitalized and always present.
    public static void Write(Stream output, WatchResponse response) => WriteLine(output, json =>
    {
        WriteHeader(json, "Header", response.Header);
        json.WriteStartArray("Events");
        foreach (Event change in response.Events)
        {
            json.WriteStartObject();
            WriteNumber(json, "type", (long)change.Type);
            json.WritePropertyName("kv");
            WritePair(json, change.Kv);
            json.WriteEndObject();
        }
        json.WriteEndArray();
        json.WriteNumber("CompactRevision", response.CompactRevision);
        json.WriteBoolean("Canceled", response.Canceled);
        json.WriteBoolean("Created", response.Created);
    });

    private static void WriteLine(Stream output, Action<Utf8JsonWriter> writeFields)
    {
        using (var json = new Utf8JsonWriter(output))
        {
            json.WriteStartObject();
            writeFields(json);
            json.WriteEndObject();
        }
        output.WriteByte((byte)'\n');
    }

    private static void WriteHeader(Utf8JsonWriter json, string name, ResponseHeader header)
    {
        json.WriteStartObject(name);
        json.WriteNumber("cluster_id", header.ClusterId);
        json.WriteNumber("member_id", header.MemberId);
        WriteNumber(json, "revision", header.Revision);
        json.WriteNumber("raft_term", header.RaftTerm);
        json.WriteEndObject();
    }

    private static void WritePair(Utf8JsonWriter json, KeyValue pair)
    {
        json.WriteStartObject();
        WriteBytes(json, "key", pair.Key);
        WriteNumber(json, "create_revision", pair.CreateRevision);
        WriteNumber(json, "mod_revision", pair.ModRevision);
        WriteNumber(json, "version", pair.Version);
        WriteBytes(json, "value", pair.Value);
        WriteNumber(json, "lease", pair.Lease);
        json.WriteEndObject();
    }

    private static void WriteNumber(Utf8JsonWriter json, string name, long value)
    {
        if (value != 0)
            json.WriteNumber(name, value);
    }

    private static void WriteBytes(Utf8JsonWriter json, string name, ByteString value)
    {
        if (!value.IsEmpty)
            json.WriteBase64String(name, value.Span);
    }
}
