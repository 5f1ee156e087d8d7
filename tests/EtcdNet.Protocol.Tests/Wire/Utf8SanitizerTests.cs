using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Protocol.Tests.Wire;

/// <summary>
/// etcd members can log invalid UTF-8 in string fields, and every member must be able to apply such entries.
/// </summary>
public sealed class Utf8SanitizerTests
{
    private static readonly MessageReader s_reader = new(InternalRaftRequest.Descriptor, levelsMax: 10);

    [Fact]
    public void Text_of_any_bytes_is_read_as_Encoding_reads_it()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < 5_000; round++)
        {
            byte[] name = new byte[random.Next(1, random.Next(2) == 0 ? 5 : 300)];
            random.NextBytes(name);
            // The repaired string and its enclosing messages may outgrow a one-byte length prefix.
            var request = new InternalRaftRequest
            {
                Header = new RequestHeader { ID = 1, Username = "näme" },
                AuthUserAdd = new AuthUserAddRequest { Name = new string('Q', name.Length), HashedPassword = "hash", Options = new() { NoPassword = true } },
            };
            byte[] entry = request.ToByteArray();
            name.CopyTo(entry.AsSpan(entry.AsSpan().LastIndexOf(Encoding.ASCII.GetBytes(request.AuthUserAdd.Name))));
            request.AuthUserAdd.Name = Encoding.UTF8.GetString(name);
            Assert.True(request.Equals(s_reader.Read(entry)), $"seed {seed}, round {round}: {Convert.ToHexString(entry)}");
        }
    }

    [Fact]
    public void Raw_text_keeps_any_bytes_across_the_wire()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var reader = new MessageReader(AuthUserAddRequest.Descriptor, levelsMax: 10) { KeepsBytes = true };
        byte[] alphabet = [.. "a\0é\uFFFD\U0001F480"u8, 0xed, 0xb2, 0xff];
        for (int round = 0; round < 5_000; round++)
        {
            byte[] bytes = random.GetItems(alphabet, random.Next(8));
            var request = new AuthUserAddRequest { Name = "näme", Password = RawText.Of(bytes), Options = new() };
            var read = (AuthUserAddRequest)reader.Read(RawText.Serialize(request));
            Assert.True(
                request.Equals(read) && RawText.BytesOf(read.Password).Span.SequenceEqual(bytes)
                    && RawText.IsUtf8(read.Password) == System.Text.Unicode.Utf8.IsValid(bytes),
                $"seed {seed}, round {round}: {Convert.ToHexString(bytes)}");
        }
    }
}
