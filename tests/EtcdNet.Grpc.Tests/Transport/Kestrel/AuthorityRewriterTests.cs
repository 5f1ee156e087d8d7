using System.Text.RegularExpressions;
using EtcdNet.Grpc.Transport.Kestrel;
using EtcdNet.Http2.Protocol;
using EtcdNet.Testing;

namespace EtcdNet.Grpc.Tests.Transport.Kestrel;

/// <summary>Checks the rewriter against a complete HPACK decoder.</summary>
public sealed partial class AuthorityRewriterTests
{
    private const string UrlCharacters = "abcxyzABCXYZ0123456789-._~:/?[]@!$&'()*+,;=% ";

    [Theory]
    [InlineData("localhost")]
    [InlineData("etcd-1.example.com:2379")]
    [InlineData("127.0.0.1:2379")]
    [InlineData("[::1]:2379")]
    [InlineData("[2001:db8::1]")]
    public void A_valid_authority_is_not_changed(string authority)
    {
        foreach (bool isHuffman in (bool[])[false, true])
        {
            byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, authority, isHuffman);
            Assert.False(AuthorityRewriter.Rewrite(block));
            Assert.Equal(RawHttp2.HeaderBlock(EchoHost.Range, authority, isHuffman), block);
        }
    }

    [Fact]
    public void Any_url_becomes_a_host_name_of_the_same_length_and_nothing_else_changes()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 300; round++)
        {
            string authority = "/" + random.GetString(UrlCharacters, random.Next(40));
            byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, authority, huffman: round % 2 == 0);
            Dictionary<string, string> expected = Decode(block);
            Assert.True(AuthorityRewriter.Rewrite(block), authority);
            Dictionary<string, string> fields = Decode(block);
            Assert.Matches(HostName(), fields[":authority"]);
            Assert.Equal(authority.Length, fields[":authority"].Length);
            expected[":authority"] = fields[":authority"];
            Assert.Equal(expected, fields);
        }
    }

    [Fact]
    public void A_damaged_block_is_unchanged_unless_the_rewriter_says_so()
    {
        var random = new Random(TestSeed.Next());
        byte[] valid = RawHttp2.HeaderBlock(EchoHost.Range, "http://127.0.0.1:2379", huffman: true);
        for (int round = 0; round < 20_000; round++)
        {
            byte[] block = valid[..random.Next(1, valid.Length)];
            for (int change = random.Next(4); change > 0; change--)
                block[random.Next(block.Length)] = (byte)(random.Next(3) == 0 ? 0xff : random.Next(256));
            byte[] before = [.. block];
            Assert.True(AuthorityRewriter.Rewrite(block) || block.SequenceEqual(before), Convert.ToHexString(before));
        }
    }

    private static Dictionary<string, string> Decode(byte[] block)
    {
        var fields = new Fields();
        new HeaderDecoder().Decode(block, fields);
        return fields;
    }

    [GeneratedRegex("^[a-zA-Z0-9!$&'()._~-]+$")]
    private static partial Regex HostName();

    private sealed class Fields : Dictionary<string, string>, IHeaderReceiver
    {
        public void OnHeader(string name, string value) => Add(name, value);
    }
}
