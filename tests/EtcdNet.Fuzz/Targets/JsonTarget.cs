using System.Text;
using System.Text.Json;
using EtcdNet.Api.Gateway;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The JSON gateway's framer, compared with System.Text.Json, and its message parser.</summary>
internal sealed class JsonTarget : IFuzzTarget
{
    private static readonly JsonReaderOptions s_options = new() { MaxDepth = 10_000, AllowMultipleValues = true };

    private static readonly MessageDescriptor[] s_types =
    [
        RangeRequest.Descriptor, TxnRequest.Descriptor, WatchRequest.Descriptor, MemberUpdateRequest.Descriptor,
        AuthRoleGrantPermissionRequest.Descriptor,
    ];

    public IEnumerable<string> Assemblies => ["EtcdNet.Api"];

    public IEnumerable<byte[]> Seeds() => new[]
    {
        """{"key":"YQ==","range_end":"-_8","limit":"10","sort_order":"DESCEND","sortTarget":2,"keys_only":true}""",
        """{"compare":[{"key":"YQ==","version":1.0e2,"result":"LESS"}],"success":[{"request_put":{"key":"YQ=="}}]}""",
        """{"failure":[{"requestTxn":{"success":[{"request_delete_range":{"key":null,"prev_kv":false}}]}}]}""",
        """{"create_request":{"key":"YQ\n==","filters":["NOPUT",1],"watch_id":"-9223372036854775808"}}""",
        """{"ID":"18446744073709551615","peerURLs":["a\"\\\/\b\f\n\r\t\u00e9","\ud83d\ude00 é"]}""",
        """{"name":"r","perm":{"permType":"READWRITE","key":"YWJj"},"unknown":{"a":[[{}],[]]}}""",
        """ {"a":[1, -0.5e+7, 1200E-2, "}", null, true, false, {}, []]} {} """,
    }.Select(Encoding.UTF8.GetBytes);

    public bool Run(byte[] input)
    {
        int length = Scan(input, Math.Max(1, input.Length));
        Check.That(Scan(input, 1) == length, "the result does not depend on how the input is split");
        Check.That(Scan(input, 7) == length, "the result does not depend on how the input is split");
        bool isObject = input.AsSpan().TrimStart(" \t\r\n"u8) is [(byte)'{', ..] && ReferenceLength(input) > 0;
        Check.That(!isObject || ReferenceLength(input) == length, "an object ends where System.Text.Json says");
        foreach (MessageDescriptor type in s_types)
            RoundTrip(length > 0 ? input.AsSpan(0, length) : input, type);
        return isObject;
    }

    private static int Scan(byte[] input, int chunkBytes)
    {
        var framer = new JsonObjectFramer();
        try
        {
            int length = 0;
            for (int offset = 0; length == 0 && offset < input.Length; offset += chunkBytes)
                length = framer.Scan(input.AsSpan(0, Math.Min(offset + chunkBytes, input.Length)));
            return length;
        }
        catch (GatewayRequestException)
        {
            return -1;
        }
    }

    /// <summary>The length of the first value according to System.Text.Json, or -1 if it is invalid.</summary>
    private static long ReferenceLength(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, s_options);
        try
        {
            return reader.Read() && reader.TrySkip() ? reader.BytesConsumed : -1;
        }
        catch (JsonException)
        {
            return -1;
        }
    }

    private static void RoundTrip(ReadOnlySpan<byte> value, MessageDescriptor type)
    {
        IMessage message;
        try
        {
            message = JsonMessageParser.Parse(value, type);
        }
        catch (GatewayRequestException)
        {
            return;
        }
        using var json = new PooledBuffer();
        new JsonMessageWriter(json, escapeHtml: true).Write(message.ToByteArray(), JsonMessageSchema.Of(type));
        Check.That(message.Equals(JsonMessageParser.Parse(json.Written.Span, type)), "a message survives a round trip");
    }
}
