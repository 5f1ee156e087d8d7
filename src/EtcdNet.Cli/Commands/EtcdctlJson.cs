using System.Collections;
using System.Globalization;
using System.Text;
using System.Text.Json;
using EtcdNet.Api.V2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Writes responses as <c>etcdctl -w json</c> does: one line each, with base64 bytes, plain numbers and no zero values.
/// </summary>
internal static class EtcdctlJson
{
    private const int PendingBytesMax = 48 << 10;

    /// <summary>Writes a message, a list, or an object that is given as an array of names and values.</summary>
    public static void Write(Stream output, object value)
    {
        using (var json = new Utf8JsonWriter(output))
            WriteValue(json, value);
        output.WriteByte((byte)'\n');
    }

    /// <summary>Returns what <see cref="Write"/> writes, without the line break.</summary>
    public static string Format(object value)
    {
        using var json = new MemoryStream();
        Write(json, value);
        return Encoding.UTF8.GetString(json.GetBuffer(), 0, (int)json.Length - 1);
    }

    // For watches and leases, etcdctl prints its client library's own types, whose fields are always present.
    private static Field[] FieldsOf(IMessage message) => message switch
    {
        WatchResponse watch =>
        [
            ("Header", watch.Header), ("Events", watch.Events), ("CompactRevision", watch.CompactRevision),
            ("Canceled", watch.Canceled), ("Created", watch.Created),
        ],
        LeaseGrantResponse lease =>
            [.. FieldsOf(lease.Header), ("ID", lease.ID), ("TTL", lease.TTL), ("Error", lease.Error)],
        LeaseKeepAliveResponse lease => [.. FieldsOf(lease.Header), ("ID", lease.ID), ("TTL", lease.TTL)],
        LeaseTimeToLiveResponse lease =>
        [
            .. FieldsOf(lease.Header), ("id", lease.ID), ("ttl", lease.TTL), ("granted-ttl", lease.GrantedTTL),
            ("keys", lease.Keys.Count > 0 ? lease.Keys : null),
        ],
        LeaseLeasesResponse list => [.. FieldsOf(list.Header), ("leases", list.Leases)],
        LeaseStatus lease => [("id", lease.ID)],
        RangeResponse range => SetOnly(
            [("header", range.Header), ("kvs", range.Kvs), ("more", range.More), ("count", range.Count)]),
        ResponseHeader header => SetOnly(
        [
            ("cluster_id", header.ClusterId), ("member_id", header.MemberId), ("revision", header.Revision),
            ("raft_term", header.RaftTerm),
        ]),
        ResponseOp result => [("Response", SetFieldsOf(result))],
        _ => SetFieldsOf(message),
    };

    // Loading the descriptors takes longer than a small read, so FieldsOf lists the fields of its response.
    private static Field[] SetFieldsOf(IMessage message) => SetOnly(
        from member in message.Descriptor.Fields.InFieldNumberOrder()
        let raw = member.Accessor.GetValue(message)
        select (member.Name, raw is Enum ? Convert.ToInt64(raw, CultureInfo.InvariantCulture) : raw));

    private static Field[] SetOnly(IEnumerable<Field> fields) => [.. fields.Where(static each => each.Value
        is not (null or false or "" or 0L or 0UL or 0U or ByteString { IsEmpty: true } or IList { Count: 0 }))];

    private static void WritePair(Utf8JsonWriter json, KeyValue pair)
    {
        json.WriteStartObject();
        Bytes("key"u8, pair.Key);
        Number("create_revision"u8, pair.CreateRevision);
        Number("mod_revision"u8, pair.ModRevision);
        Number("version"u8, pair.Version);
        Bytes("value"u8, pair.Value);
        Number("lease"u8, pair.Lease);
        json.WriteEndObject();
        if (json.BytesPending > PendingBytesMax)
            json.Flush();

        void Bytes(ReadOnlySpan<byte> name, ByteString bytes)
        {
            if (!bytes.IsEmpty)
                json.WriteBase64String(name, bytes.Span);
        }

        void Number(ReadOnlySpan<byte> name, long number)
        {
            if (number != 0)
                json.WriteNumber(name, number);
        }
    }

    private static void WriteValue(Utf8JsonWriter json, object? value)
    {
        switch (value is IMessage message and not KeyValue ? FieldsOf(message) : value)
        {
            case KeyValue pair:
                WritePair(json, pair);
                break;
            case Field[] fields:
                json.WriteStartObject();
                foreach ((string name, object? item) in fields)
                {
                    json.WritePropertyName(name);
                    WriteValue(json, item);
                }
                json.WriteEndObject();
                break;
            case IList items:
                json.WriteStartArray();
                foreach (object item in items)
                    WriteValue(json, item);
                json.WriteEndArray();
                break;
            case ByteString bytes:
                json.WriteBase64StringValue(bytes.Span);
                break;
            case string text:
                json.WriteRawValue(new StringBuilder().AppendQuoted(text).ToString());
                break;
            case bool flag:
                json.WriteBooleanValue(flag);
                break;
            case null:
                json.WriteNullValue();
                break;
            default:
                json.WriteNumberValue(Convert.ToDecimal(value, CultureInfo.InvariantCulture));
                break;
        }
    }
}
