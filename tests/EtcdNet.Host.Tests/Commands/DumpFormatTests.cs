using System.IO.Compression;
using System.Text;
using EtcdNet.Cli.Undo;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Progress;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Seeded property tests of the dump format and of the comparison of values.</summary>
public sealed class DumpFormatTests
{
    [Fact]
    public async Task Any_keys_survive_a_dump_in_any_encoding_and_no_truncation_is_accepted()
    {
        for (int seed = 0; seed < 60; seed++)
        {
            var random = new Random(seed);
            KeyValue[] pairs =
            [
                .. Enumerable.Range(0, seed % 20).Select(i => new KeyValue
                {
                    Key = ByteString.CopyFrom((byte[])[(byte)i, .. BytesOf(random, i)]),
                    Value = BytesOf(random, i == 17 ? 70_000 : random.Next(30)),
                    Lease = i % 2 * random.NextInt64(long.MinValue, long.MaxValue),
                }),
            ];
            List<byte> dump = [];
            ByteString prefix = BytesOf(random, seed % 5);
            await DumpWriter.WriteAsync(StreamAsync(pairs), prefix, seed % 3, bytes => dump.AddRange(bytes.Span));
            Assert.True(Ascii.IsValid(dump.ToArray()));
            string text = Encoding.UTF8.GetString([.. dump]).Replace("\n", "\r\n", StringComparison.Ordinal);
            Assert.Equal(pairs, await ReadAsync(Encoding.UTF8.GetBytes(text), prefix));
            foreach (Encoding encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode])
            {
                Assert.Equal(pairs, await ReadAsync(encoding.GetBytes('\ufeff' + text), prefix));
                Assert.Equal(pairs, await ReadAsync(Gzip(encoding.GetBytes('\ufeff' + text)), prefix));
            }
            foreach (int length in (int[])[random.Next(dump.Count - 1), dump.Count - 2, dump.Count - 3, dump.Count - 4])
                await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync([.. dump[..length]]));
        }
    }

    [Theory]
    [InlineData("", "expected the complete output")]
    [InlineData("/key\nvalue\n", "expected the complete output")]
    [InlineData("[1]", "no list of keys")]
    [InlineData("""{"format":"etcdnet-dump-2","keys":[]}""", "unsupported format")]
    [InlineData("""{"keys":[{"key":"a","vaule":"b"}]}""", "unknown field")]
    [InlineData("""{"keys":[{"key":"a"}]}""", "needs a key and a value")]
    [InlineData("""{"keys":[{"key":"a","value":1}]}""", "must be JSON strings")]
    [InlineData("{\"keys\":[{\"key\":\"a\",\"value\":\"\u00e9\"}]}", "UTF-8")]
    [InlineData("""{"kvs":[{"key":"YQ=="},{"key":"/a"}]}""", "At entry 2: invalid base64")]
    [InlineData("""{"kvs":[{"key":"YQ=="}]} {"keys":[{"key":"a","value":""}]}""", "repeats the key a")]
    public async Task Invalid_input_is_rejected_with_its_cause(string text, string cause)
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(Encoding.Latin1.GetBytes(text)));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(437)]
    [InlineData(866)]
    [InlineData(932)]
    [InlineData(1252)]
    [InlineData(20127)]
    public async Task Unescaped_text_is_accepted_unless_a_code_page_has_garbled_it(int codePage)
    {
        KeyValue[] pairs = [new() { Key = ByteString.CopyFrom(97), Value = ByteString.CopyFromUtf8("Z\u00fcrich") }];
        List<byte> dump = [];
        await DumpWriter.WriteAsync(StreamAsync(pairs), ByteString.Empty, 7, bytes => dump.AddRange(bytes.Span));
        // This is the output of jq.
        string text = System.Text.RegularExpressions.Regex.Unescape(Encoding.ASCII.GetString([.. dump]));
        Assert.Equal(pairs, await ReadAsync(Encoding.UTF8.GetBytes(text)));
        Assert.Equal(pairs, await ReadAsync(Encoding.Unicode.GetBytes('\ufeff' + text)));

        Encoding page = CodePagesEncodingProvider.Instance.GetEncoding(codePage) ?? Encoding.GetEncoding(codePage);
        using var garbled = new MemoryStream(Encoding.Convert(page, Encoding.UTF8, Encoding.UTF8.GetBytes(text)));
        var reader = new DumpReader(garbled);
        Assert.NotEqual(pairs, reader.Read().ToArray());
        Assert.True(reader.IsGarbled);
    }

    [Fact]
    public void A_diff_contains_both_sides_and_marks_only_an_inserted_line()
    {
        var random = new Random(1);
        string[] words = ["a", "a\r", "A", " a", "b", "}", ""];
        for (int round = 0; round < 500; round++)
        {
            string[] before = random.GetItems(words, random.Next(12)), after = random.GetItems(words, random.Next(12));
            var lines = ValueDiff.Compare(before, after);
            Assert.Equal(before, lines.Where(static line => line.Sign != '+').Select(static line => line.Text));
            Assert.Equal(after, lines.Where(static line => line.Sign != '-').Select(static line => line.Text));
            int at = random.Next(before.Length + 1);
            Assert.Single(ValueDiff.Compare(before, [.. before[..at], "a", .. before[at..]]), line => line.Sign != ' ');
        }
    }

    [Fact]
    public void A_moved_line_is_the_only_change() => Assert.Equal(
        [('+', "d"), (' ', "a"), (' ', "b"), (' ', "c"), ('-', "d")],
        ValueDiff.Compare(["a", "b", "c", "d"], ["d", "a", "b", "c"]));

    [Fact]
    public void Long_values_are_compared_in_parts()
    {
        string[] before = [.. Enumerable.Range(0, 50_001).Select(static i => $"a{i}")];
        string[] after = [.. before[..45_000].Select(static line => $"{line}b")];
        var lines = ValueDiff.Compare(before, after);
        Assert.Equal(before, lines.Where(static line => line.Sign != '+').Select(static line => line.Text));
        Assert.Equal(after, lines.Where(static line => line.Sign != '-').Select(static line => line.Text));
        Assert.Equal(2000, lines.FindIndex(static line => line.Sign == '+'));
    }

    [Fact]
    public async Task Invalid_or_unmarked_UTF16_is_rejected()
    {
        byte[] bytes = Encoding.Unicode.GetBytes("\ufeff{\"keys\":[{\"key\":\"a\",\"value\":\"#\"}]}");
        Assert.Single(await ReadAsync(bytes));
        await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(bytes[2..]));
        bytes[Array.IndexOf(bytes, (byte)'#') + 1] = 0xd8;
        await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(bytes));
    }

    private static async IAsyncEnumerable<KeyValue> StreamAsync(KeyValue[] pairs)
    {
        await Task.Yield();
        foreach (KeyValue pair in pairs)
            yield return pair;
    }

    private static ByteString BytesOf(Random random, int length)
    {
        byte[] bytes = new byte[length];
        random.NextBytes(bytes);
        string[] pieces = ["a", "\"", "\\", "\r\n", "\e", "\ufeff", "\u200c", "\U0001f600", "]}"];
        return random.Next(2) == 0
            ? ByteString.CopyFrom(bytes)
            : ByteString.CopyFromUtf8(string.Concat(random.GetItems(pieces, length)));
    }

    private static byte[] Gzip(byte[] bytes)
    {
        using var result = new MemoryStream();
        using (var gzip = new GZipStream(result, CompressionLevel.Fastest))
            gzip.Write(bytes);
        return result.ToArray();
    }

    private static async Task<KeyValue[]> ReadAsync(byte[] bytes, ByteString? prefix = null)
    {
        using var keys = new DumpKeys();
        await keys.CollectAsync(new MemoryStream(bytes), new ProgressMeter());
        Assert.False(keys.Input.IsGarbled);
        Assert.True(await DumpReader.IsDumpAsync(bytes[..Math.Min(bytes.Length, 4096)]));
        if (prefix is not null)
            Assert.Equal(prefix, keys.Input.Prefix);
        return [.. keys.Read(ByteString.Empty, ByteString.Empty)];
    }
}
