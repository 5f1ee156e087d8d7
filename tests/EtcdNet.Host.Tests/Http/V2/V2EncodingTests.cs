using System.Text;
using EtcdNet.Api.V2;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.V2;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Http.V2;

/// <summary>Compares the code that works on blocks of characters with simple definitions.</summary>
public sealed class V2EncodingTests
{
    private static readonly string[] s_units =
    [
        .. Enumerable.Range(0, 0x180).Select(static code => $"{(char)code}"),
        "\u2028", "\u2029", "\u2022", "\u8022", "\uffff", "\U0001F600", "\ud83d", "\ude00",
    ];

    [Fact]
    public void Strings_are_escaped_and_measured_alike_in_buffers_of_any_size()
    {
        var random = new Random(1);
        foreach (string text in Texts())
        {
            byte[] expected = Encoding.UTF8.GetBytes(new StringBuilder().AppendEscaped(text).ToString());
            List<byte> actual = [];
            for (int at = 0, read; at < text.Length; at += read)
            {
                byte[] buffer = new byte[random.Next(16, 100)];
                actual.AddRange(buffer[..GoJson.Escape(text.AsSpan(at), buffer, out read)]);
            }
            Assert.Equal(expected, actual);
            Assert.Equal(expected.Length, GoJson.EscapedLength(text));
            Assert.Equal(text.Sum(c => c is < ' ' or > '~' || "\"\\<>&'+`".Contains(c) ? 6 : 1), JsonSize.Of(text));
        }
    }

    [Fact]
    public void Forms_and_paths_are_decoded()
    {
        foreach (string text in Texts().Select(static text => Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text))))
        {
            string encoded = Uri.EscapeDataString(text);
            Assert.Equal(text, UrlDecoder.Decode(Encoding.ASCII.GetBytes(encoded.Replace("%20", "+")), true));
            Assert.Equal(text, UrlDecoder.Decode(Encoding.ASCII.GetBytes(encoded.Replace("%2B", "+")), false));
            foreach (string end in new[] { "%", "%4", "%4g", "%g4", "%\u00e9" })
                Assert.Throws<V2FormException>(() => UrlDecoder.Decode(Encoding.UTF8.GetBytes(encoded + end), true));
        }
    }

    [Theory]
    [InlineData(0, "1970-01-01T00:00:00Z")]
    [InlineData(10_500_000_000, "1970-01-01T00:00:10.5Z")]
    [InlineData(-1, "1969-12-31T23:59:59.999999999Z")]
    public void Times_have_no_trailing_zeros(long nanoseconds, string expected) =>
        Assert.Equal($"\"{expected}\"", new StringBuilder().AppendTime(nanoseconds).ToString());

    [Fact]
    public async Task A_deep_tree_without_strings_is_written()
    {
        var node = new V2Node();
        for (int depth = 0; depth < 20_000; depth++)
        {
            node = new V2Node
            {
                Dir = true, Expiration = long.MinValue + 1, ModifiedIndex = ulong.MaxValue,
                CreatedIndex = ulong.MaxValue, Nodes = { node, new V2Node() },
            };
        }
        using var body = new MemoryStream();
        DefaultHttpContext context = new() { Response = { Body = body } };

        await new EventWriter(context, new(), TimeProvider.System, CancellationToken.None)
            .WriteAsync(new V2Event { Action = "get", Node = node, PrevNode = node });

        Assert.Equal(body.Length, context.Response.ContentLength);
        var reader = new System.Text.Json.Utf8JsonReader(body.ToArray(), new() { MaxDepth = 50_000 });
        Assert.True(reader.Read() && reader.TrySkip());
    }

    private static IEnumerable<string> Texts()
    {
        var random = new Random(2);
        return Enumerable.Range(0, 1000).Select(count => string.Concat(Enumerable.Range(0, count % 100).Select(_ =>
            random.Next(1 + (count % 23)) > 0 ? $"{"aaaaa\"\\ +"[random.Next(9)]}" : random.GetItems(s_units, 1)[0])));
    }
}
