using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The HPACK decoder. The parts of the input are the header blocks of one connection.</summary>
internal sealed class HpackTarget : IFuzzTarget
{
    public IEnumerable<string> Assemblies => ["EtcdNet.Transport"];

    public IEnumerable<byte[]> Seeds()
    {
        byte[] huffman = [0x41, 0x8c, .. Convert.FromHexString("f1e3c2e5f23a6ba0ab90f4ff")]; // www.example.com
        byte[] large = [0x40, 1, (byte)'a', 0x7f, 0x81, 0x07, .. new byte[1024]];
        yield return Parts.Join([0x83, 0x86, 0x84, .. huffman], [0x82, 0xbe, .. huffman, 0xbf]);
        yield return Parts.Join([0x40, 1, .. "k"u8, 5, .. "value"u8], [0x10, 1, .. "k"u8, 0, 0x0f, 0x2f, 0, 0xbe]);
        yield return Parts.Join(huffman, [0x20, 0x3f, 0x45, .. huffman, .. huffman, 0xbe], [0x3f, 0xe1, 0x1f, 0xbe]);
        yield return Parts.Join(large, [0x7e, 1, 1, 0xbf]);
    }

    public bool Run(byte[] input)
    {
        var decoder = new HeaderDecoder();
        var reference = new ReferenceHpackDecoder();
        foreach (byte[] block in Parts.Split(input))
        {
            List<(string, string)>? expected = reference.Decode(block);
            var found = new Receiver();
            try
            {
                decoder.Decode(block, found);
            }
            catch (Http2ConnectionException)
            {
                Check.That(expected is null, "a valid block is accepted");
                return false;
            }
            Check.That(expected is not null, "an invalid block is rejected");
            Check.That(found.SequenceEqual(expected), "the fields are those of the reference decoder");
        }
        return true;
    }

    private sealed class Receiver : List<(string, string)>, IHeaderReceiver
    {
        public void OnHeader(string name, string value) => Add((name, value));
    }
}
