using System.Text;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Tests.Connections.Http2;

/// <summary>Tests the HPACK decoder against RFC 7541.</summary>
public sealed class HeaderDecoderTests
{
    [Fact]
    public void The_huffman_code_is_that_of_the_RFC()
    {
        // C.4.1 and C.4.3.
        Assert.Equal("F1E3C2E5F23A6BA0AB90F4FF", Convert.ToHexString(RawHttp2.Huffman("www.example.com")));
        Assert.Equal("25A849E95BA97D7F", Convert.ToHexString(RawHttp2.Huffman("custom-key")));
    }

    [Fact]
    public void Any_string_comes_back_from_its_code()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        Span<byte> text = stackalloc byte[512];
        for (int i = 0; i < 2000; i++)
        {
            byte[] bytes = new byte[random.Next(60)];
            random.NextBytes(bytes);
            byte[] coded = RawHttp2.Huffman(Encoding.Latin1.GetString(bytes));
            Assert.InRange(bytes.Length, 0, HuffmanCode.MostDecoded(coded.Length));
            int length = HuffmanCode.Decode(coded, text);
            Assert.True(length == bytes.Length && text[..length].SequenceEqual(bytes), $"seed {seed}: {Convert.ToHexString(bytes)}");
        }
    }

    [Theory]
    [InlineData("FFFFFFFF")] // contains the EOS symbol
    [InlineData("FF")] // a byte of padding
    [InlineData("0007FF")] // nine bits of padding
    [InlineData("1C")] // 'a' and zeros
    public void A_malformed_code_is_refused(string coded) => Assert.Equal(-1, HuffmanCode.Decode(Convert.FromHexString(coded), new byte[64]));

    [Fact]
    public void The_examples_of_the_RFC_are_understood()
    {
        // C.5: responses with a 256-byte table that evicts entries. C.3 and C.4: plain and Huffman-coded requests.
        string[] plain = ["828684410f7777772e6578616d706c652e636f6d", "828684be58086e6f2d6361636865", "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565"];
        string[] huffman = ["828684418cf1e3c2e5f23a6ba0ab90f4ff", "828684be5886a8eb10649cbf", "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"];
        string[] expected =
        [
            ":method: GET, :scheme: http, :path: /, :authority: www.example.com",
            ":method: GET, :scheme: http, :path: /, :authority: www.example.com, cache-control: no-cache",
            ":method: GET, :scheme: https, :path: /index.html, :authority: www.example.com, custom-key: custom-value",
        ];
        foreach (string[] blocks in new[] { plain, huffman })
        {
            var decoder = new HeaderDecoder();
            Assert.Equal(expected, blocks.Select(block => Read(decoder, Convert.FromHexString(block))));
        }

        string[] responses =
        [
            "3fe101488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3",
            "4883640effc1c0bf",
            "88c16196d07abe941054d444a8200595040b8166e084a62d1bffc05a839bd9ab77ad94e7821dd7f2e6c7b335dfdfcd5b3960d5af27087f3672c1ab270fb5291f9587316065c003ed4ee5b1063d5007",
        ];
        const string Rest = "cache-control: private, date: Mon, 21 Oct 2013 20:13:21 GMT, location: https://www.example.com";
        var client = new HeaderDecoder();
        string[] read = [.. responses.Select(block => Read(client, Convert.FromHexString(block)))];
        Assert.Equal([$":status: 302, {Rest}", $":status: 307, {Rest}"], read[..2]);
        Assert.EndsWith("content-encoding: gzip, set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1", read[2]);
    }

    [Theory]
    [InlineData("80")] // index 0 is invalid
    [InlineData("be")] // nothing is in the table yet
    [InlineData("400a6375")] // truncated string
    [InlineData("ffffffffffff")] // unterminated integer
    [InlineData("3fe21f")] // a larger table than was offered
    [InlineData("8220")] // a table size update must come first
    public void A_malformed_block_ends_the_connection(string block)
    {
        var error = Assert.Throws<Http2ConnectionException>(() => Read(new HeaderDecoder(), Convert.FromHexString(block)));
        Assert.Equal(Http2Error.Compression, error.Error);
    }

    [Fact]
    public void Random_blocks_are_read_or_refused()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var decoder = new HeaderDecoder();
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, "http://127.0.0.1:2379", huffman: true);
        for (int i = 0; i < 50_000; i++)
        {
            byte[] broken = block[..random.Next(block.Length + 1)];
            for (int n = random.Next(4); n > 0 && broken.Length > 0; n--)
                broken[random.Next(broken.Length)] = (byte)random.Next(256);
            Exception? error = Record.Exception(() => Read(decoder, broken));
            Assert.True(error is null or Http2ConnectionException, $"seed {seed}: {error}");
        }
    }

    [Fact]
    public void Strings_that_come_again_and_again_are_read_as_the_first_time()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var decoder = new HeaderDecoder();
        // Use few, similar values, so that they collide in the decoder's cache.
        string[] values = [.. Enumerable.Range(0, 40).Select(i => new string('a', i % 20) + (char)('b' + (i % 3)) + new string('a', 8))];
        for (int i = 0; i < 20_000; i++)
        {
            string value = values[random.Next(values.Length)];
            byte[] coded = random.Next(2) == 0 ? RawHttp2.PlainString(value) : RawHttp2.HuffmanString(value);
            Assert.True(Read(decoder, [0x04, .. coded]) == $":path: {value}", $"seed {seed}: {value}");
        }
    }

    private static string Read(HeaderDecoder decoder, byte[] block)
    {
        var headers = new Headers();
        decoder.Decode(block, headers);
        return string.Join(", ", headers.Fields);
    }

    private sealed class Headers : IHeaderReceiver
    {
        public List<string> Fields { get; } = [];

        public void OnHeader(string name, string value) => Fields.Add($"{name.ToLowerInvariant()}: {value}");
    }
}
