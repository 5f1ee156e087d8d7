using System.Globalization;
using System.Text;
using System.Text.Json;
using EtcdNet.Api.Gateway;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The JSON gateway's scanner, token reader and message parser, compared with System.Text.Json.</summary>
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
        """ [1, -0.5e+7, 1200E-2, "a", null, true, false, {}, []] """,
        "17 ",
    }.Select(Encoding.UTF8.GetBytes);

    public bool Run(byte[] input)
    {
        (int length, string? error) = Scan(input, Math.Max(1, input.Length));
        Check.That(Scan(input, 1) == (length, error), "the result does not depend on how the input is split");
        Check.That(Scan(input, 7) == (length, error), "the result does not depend on how the input is split");
        if (error is not null)
        {
            Check.That(ReferenceLength(input) < 0, "System.Text.Json rejects what the scanner rejects");
            return false;
        }
        ReadOnlySpan<byte> value = input.AsSpan(0, length).Trim(" \t\r\n"u8);
        Check.That(ReferenceLength(value) == value.Length, "System.Text.Json accepts what the scanner accepts");
        CompareTokens(value);
        foreach (MessageDescriptor type in s_types)
            RoundTrip(value, type);
        return true;
    }

    private static (int Length, string? Error) Scan(byte[] input, int chunkBytes)
    {
        var scanner = new JsonScanner();
        try
        {
            for (int offset = 0; offset < input.Length; offset += chunkBytes)
            {
                int length = scanner.Scan(input.AsSpan(offset, Math.Min(chunkBytes, input.Length - offset)));
                if (length >= 0)
                    return (offset + length, null);
            }
            return scanner.EndsHere() ? (input.Length, null) : (0, "unexpected EOF");
        }
        catch (GatewayRequestException error)
        {
            return (0, error.Message);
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

    private static void CompareTokens(ReadOnlySpan<byte> value)
    {
        var tokens = new JsonTokenReader(value);
        for (var reference = new Utf8JsonReader(value, s_options); reference.Read();)
        {
            bool isString = reference.TokenType is JsonTokenType.String or JsonTokenType.PropertyName;
            string? text = isString ? ReferenceString(reference) : null;
            JsonToken token;
            try
            {
                token = tokens.Read();
            }
            catch (GatewayRequestException)
            {
                Check.That(isString && text is null, "only strings that are not Unicode are rejected");
                return;
            }
            Check.That(token.Position == reference.TokenStartIndex, "tokens start at the same offsets");
            Check.That(token.Text == text, "strings have the same values");
            if (token.Kind == JsonTokenKind.Number && JsonNumber.Normalize(tokens.Raw(token)) is { } digits)
            {
                double expected = double.Parse(tokens.Raw(token), CultureInfo.InvariantCulture);
                Check.That(double.Parse(digits, CultureInfo.InvariantCulture) == expected, "integers keep their value");
            }
        }
    }

    private static string? ReferenceString(Utf8JsonReader reader)
    {
        try
        {
            return reader.GetString();
        }
        catch (InvalidOperationException)
        {
            return null;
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
