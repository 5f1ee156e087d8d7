using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Host.Tests.Http.Gateway;

public sealed class JsonTests
{
    private const int Rounds = 20_000;
    private const string Hostile = "{}[]\",:\\0129.eE+-tfnu ";

    private static readonly string[] Seeds =
    [
        """{"key":"YQ==","limit":"10","sort_order":"DESCEND","keys_only":true}""",
        """{"compare":[{"key":"YQ==","version":1,"result":"LESS"}],"success":[{"request_put":{"key":"YQ==","value":"Yg=="}}]}""",
        """{"a":[1, -0.5e+7, "a\"\\\u00e9\n", null, true, {"b":{}}, []],"\ud83d\ude00":"}"}""",
    ];

    [Theory]
    [InlineData("7587861231285799687", 7587861231285799687)]
    [InlineData("\"7587861231285799687\"", 7587861231285799687)]
    [InlineData("7.587861231285799687e+18", 7587861231285799687)]
    [InlineData("-9223372036854775808", long.MinValue)]
    [InlineData("30.0", 30L)]
    [InlineData("\"\\u0031e2\"", 100L)]
    [InlineData("9223372036854775808", null)]
    [InlineData("15e-1", null)]
    [InlineData("1.0000000000000000000000000000000001", null)]
    [InlineData("1e-999999999999", null)]
    [InlineData("1e999999999999", null)]
    [InlineData("\"1,000\"", null)]
    [InlineData("\"0x10\"", null)]
    [InlineData("[]", null)]
    public void An_integer_is_exact_or_rejected(string text, long? expected)
    {
        long Parse() => ((LeaseGrantRequest)JsonMessageParser.Parse(
            Encoding.UTF8.GetBytes($$"""{"ID":{{text}}}"""), LeaseGrantRequest.Descriptor)).ID;

        if (expected is null)
            Assert.Throws<GatewayRequestException>(() => Parse());
        else
            Assert.Equal(expected, Parse());
    }

    [Theory]
    [InlineData("+/8=", "FBFF")]
    [InlineData(@"+\/8=", "FBFF")]
    [InlineData("+/8", "FBFF")]
    [InlineData("-_8=", "FBFF")]
    [InlineData("-_8", "FBFF")]
    [InlineData("YR==", "61")]
    [InlineData("YR", "61")]
    [InlineData("Y-_=", "63EF")]
    [InlineData(@"YWJj\nYWJj\n", "616263616263")]
    [InlineData(@"YW\r\nJjYQ==\r\n", "61626361")]
    [InlineData("", "")]
    public void Bytes_may_be_in_any_form_of_base64(string text, string hex)
    {
        byte[] json = Encoding.UTF8.GetBytes($$"""{"key":"{{text}}"}""");
        var request = (PutRequest)JsonMessageParser.Parse(json, PutRequest.Descriptor);
        Assert.Equal(hex, Convert.ToHexString(request.Key.Span));
    }

    [Fact]
    public async Task A_body_may_come_in_any_pieces()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < 200; round++)
        {
            AuthUserGetRequest[] requests = [.. Enumerable.Range(0, 5).Select(
                _ => new AuthUserGetRequest { Name = new(random.GetItems(Hostile.AsSpan(), random.Next(12))) })];
            string body = string.Join(round % 2 == 0 ? "" : "\n ", requests.Select(static request =>
                Write(request, escapeHtml: false).Insert(1, request.Name is "" ? "" : "\"a\":[{},true,false,null],")));
            var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
            Task feed = FeedAsync(pipe.Writer, Encoding.UTF8.GetBytes($" {body}\r\n"), random.Next(1, 40));
            using var buffer = new RequestBody(pipe.Reader, null, 1 << 20, new(MemoryBudget.Unlimited.Internal));
            var reader = new JsonBodyReader(buffer);
            foreach (AuthUserGetRequest? expected in requests.Append(null))
            {
                IMessage? read = await reader.ReadMessageAsync(AuthUserGetRequest.Descriptor, CancellationToken.None);
                Assert.True(Equals(expected, read), $"seed {seed}, round {round}: {body}");
            }
            await feed;
        }
    }

    [Fact]
    public async Task A_value_beyond_the_limit_is_refused_before_it_is_kept()
    {
        var pipe = new Pipe();
        await pipe.Writer.WriteAsync(Encoding.ASCII.GetBytes("{\"" + new string('a', 5_000)));
        using var buffer = new RequestBody(pipe.Reader, null, 4_096, new(MemoryBudget.Unlimited.Internal));
        var reader = new JsonBodyReader(buffer);
        await Assert.ThrowsAsync<GatewayBodyTooLargeException>(
            async () => await reader.ReadMessageAsync(PutRequest.Descriptor, CancellationToken.None));
    }

    [Fact]
    public void Messages_survive_the_way_to_json_and_back_and_look_as_protobuf_says()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var formatter = new JsonFormatter(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));
        MessageDescriptor[] types =
        [
            RangeRequest.Descriptor, RangeResponse.Descriptor, TxnRequest.Descriptor, TxnResponse.Descriptor, WatchRequest.Descriptor,
            WatchResponse.Descriptor, StatusResponse.Descriptor, MemberListResponse.Descriptor, AlarmResponse.Descriptor, Event.Descriptor,
        ];
        for (int round = 0; round < 2_000; round++)
        {
            IMessage message = RandomMessage(random, types[random.Next(types.Length)], 0);
            string ours = Write(message, escapeHtml: false);
            Assert.True(JsonElement.DeepEquals(JsonElement.Parse(formatter.Format(message)), JsonElement.Parse(ours)), $"seed {seed}, round {round}: {ours}");
            Assert.Equal(message, JsonMessageParser.Parse(Encoding.UTF8.GetBytes(ours), message.Descriptor));
            Assert.Equal(message, JsonMessageParser.Parse(Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(message)), message.Descriptor));
        }
    }

    [Fact]
    public void An_answer_may_be_encoded_in_any_order_with_zeros_and_unknown_fields()
    {
        // count 2, a pair, more false, field 15, an empty pair, the header
        byte[] encoded = Convert.FromHexString("2002" + "12030A0161" + "1800" + "7801" + "1200" + "0A021807");
        using var json = new PooledBuffer();
        new JsonMessageWriter(json, escapeHtml: false).Write(encoded, JsonMessageSchema.Of(RangeResponse.Descriptor));
        Assert.Equal("""{"header":{"revision":"7"},"kvs":[{"key":"YQ=="},{}],"count":"2"}""", Encoding.UTF8.GetString(json.Written.Span));
    }

    [Fact]
    public void Lines_of_streams_hide_what_html_would_see()
    {
        var answer = new WatchResponse { CancelReason = "<a href=\"&\">\u2028é" };
        Assert.Equal("""{"cancel_reason":"\u003ca href=\"\u0026\"\u003e\u2028é"}""", Write(answer, escapeHtml: true));
        Assert.Equal("{\"cancel_reason\":\"<a href=\\\"&\\\">\u2028é\"}", Write(answer, escapeHtml: false));
    }

    [Fact]
    public void Garbage_is_rejected_and_what_is_accepted_ends_where_its_json_does()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        int accepted = 0;
        for (int round = 0; round < Rounds; round++)
        {
            byte[] text = Mutate(random, Encoding.UTF8.GetBytes(Seeds[random.Next(Seeds.Length)]));
            try
            {
                int length = new JsonObjectFramer().Scan(text);
                MessageDescriptor type = random.Next(2) == 0 ? RangeRequest.Descriptor : TxnRequest.Descriptor;
                JsonMessageParser.Parse(length == 0 ? text : text.AsSpan(0, length), type);
                var reader = new Utf8JsonReader(text);
                Assert.True(reader.Read() && reader.TrySkip() && reader.BytesConsumed == length, $"seed {seed}");
                accepted++;
            }
            catch (GatewayRequestException error)
            {
                Assert.StartsWith("invalid JSON request: ", error.Message, StringComparison.Ordinal);
            }
        }

        Assert.True(accepted is > 100 and < Rounds - 100, $"seed {seed}: {accepted}");
    }

    private static string Write(IMessage message, bool escapeHtml)
    {
        using var buffer = new PooledBuffer();
        new JsonMessageWriter(buffer, escapeHtml).Write(
            message.ToByteArray(), JsonMessageSchema.Of(message.Descriptor));
        return Encoding.UTF8.GetString(buffer.Written.Span);
    }

    private static byte[] Mutate(Random random, byte[] text)
    {
        var bytes = new List<byte>(text);
        for (int i = random.Next(4); i > 0; i--)
        {
            int at = random.Next(bytes.Count);
            switch (random.Next(4))
            {
                case 0:
                    bytes[at] = (byte)random.Next(32, 127);
                    break;
                case 1:
                    bytes.RemoveAt(at);
                    break;
                case 2:
                    bytes.Insert(at, (byte)Hostile[random.Next(Hostile.Length)]);
                    break;
                default:
                    bytes.RemoveRange(at, bytes.Count - at);
                    break;
            }
            if (bytes.Count == 0)
                bytes.Add((byte)' ');
        }

        return [.. bytes];
    }

    private static async Task FeedAsync(PipeWriter writer, byte[] body, int piece)
    {
        for (int at = 0; at < body.Length; at += piece)
            await writer.WriteAsync(body.AsMemory(at, Math.Min(piece, body.Length - at)));
        await writer.CompleteAsync();
    }

    private static IMessage RandomMessage(Random random, MessageDescriptor type, int depth)
    {
        IMessage message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (FieldDescriptor field in type.Fields.InDeclarationOrder())
        {
            if (random.Next(3) == 0 || (field.FieldType == FieldType.Message && depth > 3))
                continue;
            if (field.IsRepeated)
            {
                var list = (System.Collections.IList)field.Accessor.GetValue(message);
                for (int i = random.Next(3); i > 0; i--)
                    list.Add(RandomValue(random, field, depth));
            }
            else
            {
                field.Accessor.SetValue(message, RandomValue(random, field, depth));
            }
        }

        return message;
    }

    private static object RandomValue(Random random, FieldDescriptor field, int depth) => field.FieldType switch
    {
        FieldType.Message => RandomMessage(random, field.MessageType, depth + 1),
        FieldType.Bytes => ByteString.CopyFrom(RandomBytes(random)),
        FieldType.String => new[] { "", "plain", "\"\\/\b\f\n\r\t\u0001", "äöü😀\u2028", "<&>" }[random.Next(5)],
        FieldType.Bool => random.Next(2) == 0,
        FieldType.Int64 => random.Next(2) == 0 ? random.NextInt64(long.MinValue, long.MaxValue) : random.Next(3),
        FieldType.UInt64 => random.Next(2) == 0 ? (ulong)random.NextInt64(long.MinValue, long.MaxValue) : (ulong)random.Next(3),
        FieldType.Int32 => random.Next(),
        FieldType.UInt32 => (uint)random.Next(),
        FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, random.Next(4)),
        _ => throw new InvalidOperationException(field.FullName),
    };

    private static byte[] RandomBytes(Random random)
    {
        var bytes = new byte[random.Next(30)];
        random.NextBytes(bytes);
        return bytes;
    }
}
