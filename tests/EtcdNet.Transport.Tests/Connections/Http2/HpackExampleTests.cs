using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Tests.Connections.Http2;

/// <summary>The examples of RFC 7541, appendix C, with the dynamic table after each of them.</summary>
public sealed class HpackExampleTests
{
    /// <summary>Sets the table size of 256 bytes that the response examples assume.</summary>
    private const string SmallTable = "3fe101";

    /// <summary>The indexed representation of the newest entry of the dynamic table.</summary>
    private const byte NewestEntry = 0x80 | 62;

    private const string Authority = ":authority=www.example.com";
    private const string Private = "cache-control=private";
    private const string Location = "location=https://www.example.com";
    private const string FirstDate = "date=Mon, 21 Oct 2013 20:13:21 GMT";
    private const string SecondDate = "date=Mon, 21 Oct 2013 20:13:22 GMT";
    private const string Cookie = "set-cookie=foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1";

    /// <summary>C.1.1 and C.1.2 have a prefix of five bits, like a table size update.</summary>
    [Theory]
    [InlineData("2a", 10)]
    [InlineData("3f9a0a", 1337)]
    public void C1_integers(string update, int size)
    {
        var decoder = new HeaderDecoder();
        Decode(decoder, update + IndexedField(Math.Max(0, size - 33)));
        Assert.Equal(size < 33 ? 0 : 1, Table(decoder).Count);
        Decode(decoder, IndexedField(Math.Max(0, size - 32)));
        Assert.Empty(Table(decoder));
    }

    [Theory]
    [InlineData("400a637573746f6d2d6b65790d637573746f6d2d686561646572", "custom-key=custom-header", true)]
    [InlineData("040c2f73616d706c652f70617468", ":path=/sample/path", false)]
    [InlineData("100870617373776f726406736563726574", "password=secret", false)]
    [InlineData("82", ":method=GET", false)]
    public void C2_field_representations(string block, string field, bool isIndexed) =>
        Expect(new HeaderDecoder(), block, [field], isIndexed ? [field] : []);

    [Theory]
    [InlineData(
        "828684410f7777772e6578616d706c652e636f6d", "828684be58086e6f2d6361636865",
        "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565")]
    [InlineData(
        "828684418cf1e3c2e5f23a6ba0ab90f4ff", "828684be5886a8eb10649cbf",
        "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf")]
    public void C3_and_C4_requests(string first, string second, string third)
    {
        const string NoCache = "cache-control=no-cache", Custom = "custom-key=custom-value";
        var decoder = new HeaderDecoder();
        Expect(decoder, first, [":method=GET", ":scheme=http", ":path=/", Authority], [Authority]);
        Expect(decoder, second, [":method=GET", ":scheme=http", ":path=/", Authority, NoCache], [NoCache, Authority]);
        Expect(
            decoder, third, [":method=GET", ":scheme=https", ":path=/index.html", Authority, Custom],
            [Custom, NoCache, Authority]);
    }

    [Theory]
    [InlineData(
        "4803333032580770726976617465611d4d6f6e2c203231204f637420323031332032303a31333a323120474d54"
            + "6e1768747470733a2f2f7777772e6578616d706c652e636f6d",
        "4803333037c1c0bf",
        "88c1611d4d6f6e2c203231204f637420323031332032303a31333a323220474d54c05a04677a69707738666f6f3d4153444a4b48"
            + "514b425a584f5157454f50495541585157454f49553b206d61782d6167653d333630303b2076657273696f6e3d31")]
    [InlineData(
        "488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3",
        "4883640effc1c0bf",
        "88c16196d07abe941054d444a8200595040b8166e084a62d1bffc05a839bd9ab77ad94e7821dd7f2e6c7b335dfdfcd5b3960d5af27"
            + "087f3672c1ab270fb5291f9587316065c003ed4ee5b1063d5007")]
    public void C5_and_C6_responses_with_eviction(string first, string second, string third)
    {
        const string Found = ":status=302", Redirect = ":status=307", Gzip = "content-encoding=gzip";
        var decoder = new HeaderDecoder();
        Decode(decoder, SmallTable);
        Expect(decoder, first, [Found, Private, FirstDate, Location], [Location, FirstDate, Private, Found]);
        Expect(decoder, second, [Redirect, Private, FirstDate, Location], [Redirect, Location, FirstDate, Private]);
        Expect(
            decoder, third, [":status=200", Private, SecondDate, Location, Gzip, Cookie], [Cookie, Gzip, SecondDate]);
    }

    private static void Expect(HeaderDecoder decoder, string block, string[] fields, string[] table)
    {
        Assert.Equal(fields, Decode(decoder, block));
        Assert.Equal(table, Table(decoder));
    }

    /// <summary>The dynamic table, newest entry first.</summary>
    private static List<string> Table(HeaderDecoder decoder)
    {
        List<string> entries = [];
        void ReadNext() => entries.AddRange(Decode(decoder, $"{NewestEntry + entries.Count:x}"));
        while (Record.Exception(ReadNext) is null)
            Assert.InRange(entries.Count, 1, 4);
        return entries;
    }

    private static List<string> Decode(HeaderDecoder decoder, string block)
    {
        var fields = new Fields();
        Assert.True(decoder.Decode(Convert.FromHexString(block), fields));
        return fields;
    }

    /// <summary>A literal field with a name of one byte, which is added to the dynamic table.</summary>
    private static string IndexedField(int valueBytes) =>
        Convert.ToHexString(
            [0x40, 1, (byte)'a', .. RawHttp2.Integer(0, 7, valueBytes), .. Enumerable.Repeat((byte)'b', valueBytes)]);

    private sealed class Fields : List<string>, IHeaderReceiver
    {
        public void OnHeader(string name, string value) => Add($"{name.ToLowerInvariant()}={value}");
    }
}
