using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using EtcdNet.Cli.Commands;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using static EtcdNet.Host.Tests.Snapshots.Archives;
using static EtcdNet.Host.Tests.Snapshots.SampleSnapshot;

namespace EtcdNet.Host.Tests.Snapshots;

/// <summary>The snapshot commands accept compressed input, and name the cause when they reject input.</summary>
public sealed class SnapshotInputTests(ITestOutputHelper output) : IDisposable
{
    private static readonly byte[] s_text = "<html>403 Forbidden</html>\n"u8.ToArray();

    private static readonly Dictionary<string, Func<byte[]>> s_accepted = new()
    {
        ["plain"] = static () => Saved,
        ["gzip"] = static () => Gzip(Saved),
        ["multi-member gzip"] = static () => [.. Saved.Chunk(5_000).SelectMany(static chunk => Gzip(chunk))],
        ["gzip with padding"] = static () => [.. Gzip(Saved), .. new byte[512]],
        ["gzip twice"] = static () => Gzip(Gzip(Saved)),
        ["zip"] = static () => Zip(("../../any name", Saved)),
        ["stored zip"] = static () => Zip(CompressionLevel.NoCompression, ("s.db", Saved)),
        ["gzip in zip"] = static () => Zip(("s.db.gz", Gzip(Saved))),
        ["zip with a README"] = static () => Zip(("README", s_text), ("s.db", Saved)),
        ["zip from macOS"] = static () =>
            Zip(("b/", []), ("b/.DS_Store", s_text), ("b/s.db", Saved), ("__MACOSX/b/._s.db", Saved)),
    };

    private static readonly Dictionary<string, (Func<byte[]> Content, string Cause)> s_rejected = new()
    {
        ["empty"] = (static () => [], "the file is empty"),
        ["a few bytes"] = (static () => Saved[..30], "is truncated"),
        ["half"] = (static () => Saved[..(10 * 4096)], "is truncated"),
        ["half of a gzip"] = (static () => Half(Gzip(Saved)), "is truncated"),
        ["gzip header"] = (static () => Gzip(Saved)[..10], "is truncated, or its content is empty"),
        ["damaged gzip"] = (static () => Flip(Gzip(Saved), ^6), "the gzip data is damaged"),
        ["half of a zip"] = (static () => Half(Zip(("s.db", Saved))), "the zip archive is truncated"),
        ["damaged zip"] =
            (static () => Flip(s_accepted["stored zip"](), 100_000), "s.db in the zip archive is damaged"),
        ["empty zip"] = (static () => Zip(("b/", [])), "the zip archive is empty"),
        ["two snapshots"] = (static () => Zip(("a.db", Saved), ("b.db", Saved)), "snapshots (a.db, b.db)"),
        ["no snapshot"] = (static () => Zip(("a", s_text), ("b", s_text)), "holds no snapshot, only a, b"),
        ["tar"] = (Tar, "the file is a tar archive"),
        ["tar.gz"] = (static () => Gzip(Tar()), "the content of the gzip file is a tar archive"),
        ["zstd"] = (static () => [0x28, 0xB5, 0x2F, 0xFD, .. Saved], "compressed with zstd"),
        ["xz"] = (static () => [0xFD, .. "7zXZ"u8, 0, .. Saved], "compressed with xz"),
        ["HTML"] = (static () => s_text, "an error response"),
        ["base64"] = (static () => Encoding.ASCII.GetBytes(Convert.ToBase64String(Saved)), "is text"),
        ["zeros"] = (static () => Gzip(new byte[1 << 20]), "zero bytes"),
        ["noise"] = (static () => new Random(1).GetItems<byte>([1, 130, 250], 4096), "is not a snapshot"),
        ["many layers"] = (static () => Gzip(Gzip(Gzip(Gzip(Saved)))), "compressed more than 3 times"),
        ["endless database"] = (static () => Gzip([.. Saved, .. new byte[65 << 20]]), "bytes that it can have"),
        ["endless archive"] = (static () => Gzip([.. Gzip(Saved), .. new byte[8 << 20]]), "bytes that it can have"),
    };

    private readonly TempDirectory _directory = new();

    public static TheoryData<string> Accepted { get; } = [.. s_accepted.Keys];

    public static TheoryData<string> Rejected { get; } = [.. s_rejected.Keys];

    private string Input => _directory.At("input");

    private string Target => _directory.At("data");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Accepted))]
    public async Task Every_command_gives_the_result_of_the_plain_file(string form)
    {
        await File.WriteAllBytesAsync(Input, Saved);
        var expected = (await RunAsync("status"), await RunAsync("verify"));
        await File.WriteAllBytesAsync(Input, s_accepted[form]());
        Assert.Equal(expected, (await RunAsync("status"), await RunAsync("verify")));
        (int code, string log) = await RunAsync("restore", "--data-dir", Target);
        Assert.True(code == 0 && log.Contains("\"revision\":1000000201", StringComparison.Ordinal), log);
        Assert.Equal([Target, Input], Directory.GetFileSystemEntries(_directory.Path).Order(StringComparer.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Accepted))]
    public void Input_may_arrive_one_byte_at_a_time(string form)
    {
        using SnapshotFile file = SnapshotInput.Open(new OneByteStream(s_accepted[form]()), "pipe", _directory.Path);
        Assert.Empty(SnapshotCheck.Run(file, needsChecksum: true));
        Assert.Empty(Directory.GetFileSystemEntries(_directory.Path));
    }

    [Theory]
    [MemberData(nameof(Rejected))]
    public async Task Every_command_names_the_cause(string form)
    {
        await File.WriteAllBytesAsync(Input, s_rejected[form].Content());
        foreach (string[] command in (string[][])[["status"], ["verify"], ["restore", "--data-dir", Target]])
        {
            (int code, string text) = await RunAsync(command);
            Assert.Equal(1, code);
            Assert.Contains(s_rejected[form].Cause, text, StringComparison.Ordinal);
            Assert.DoesNotContain("skip-hash-check", text, StringComparison.Ordinal);
        }
        Assert.Equal([Input], Directory.GetFileSystemEntries(_directory.Path));
    }

    [Theory]
    [InlineData(0, "use that flag only for a database that was copied")]
    [InlineData(10, "the file is truncated")]
    public async Task Only_a_complete_database_gets_the_advice_to_skip_the_hash(int checksumBytes, string cause)
    {
        await File.WriteAllBytesAsync(Input, Gzip(Saved.AsSpan(0, Database.Length + checksumBytes)));
        Assert.Contains(cause, (await RunAsync("restore", "--data-dir", Target)).Text, StringComparison.Ordinal);
        Assert.Equal(0, (await RunAsync("restore", "--data-dir", Target, "--skip-hash-check")).Code);
    }

    /// <summary>An unexpected exception escapes from the command and fails the test.</summary>
    [Fact]
    public async Task Mutated_input_never_ends_in_a_stack_trace()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        int rounds = Soak.Size("ETCDNET_DAMAGE_ROUNDS", 300, soak: 3000);
        byte[][] forms = [.. s_accepted.Values.Select(static form => form())];
        int rejected = 0;
        for (int round = 0; round < rounds; round++)
        {
            byte[] input = round % 2 == 0
                ? Mutate(forms[random.Next(forms.Length)], random)
                : WithChecksum(Mutate(Database, random));
            await File.WriteAllBytesAsync(Input, input);
            Assert.InRange((await RunAsync("status")).Code, 0, 1);
            int verified = (await RunAsync("verify")).Code;
            rejected += verified;
            // Restoring is slow, so only a sample is restored.
            if (round % 10 > 1)
                continue;
            (int restored, string text) = await RunAsync("restore", "--data-dir", Target);
            Assert.True(restored <= verified && Directory.Exists(Target) == (restored == 0), $"round {round}: {text}");
            if (restored == 0)
                Directory.Delete(Target, recursive: true);
        }
        Assert.InRange(rejected, rounds / 3, rounds - 1);
    }

    private static byte[] Mutate(byte[] original, Random random)
    {
        byte[] bytes = [.. original];
        for (int count = random.Next(1, 4); count > 0; count--)
        {
            // Structure is concentrated at both ends of an archive and at the start of each page.
            int at = random.Next(4) switch
            {
                0 => random.Next(100),
                1 => bytes.Length - 1 - random.Next(150),
                2 => (random.Next(bytes.Length) / 4096 * 4096) + random.Next(80),
                _ => random.Next(bytes.Length),
            };
            bytes[Math.Min(at, bytes.Length - 1)] = random.GetItems<byte>([0, 0xFF, 0x80, (byte)random.Next()], 1)[0];
        }
        return random.Next(6) == 0 ? bytes[..random.Next(bytes.Length)] : bytes;
    }

    private static byte[] Half(byte[] bytes) => bytes[..(bytes.Length / 2)];

    private static byte[] Flip(byte[] bytes, Index at)
    {
        bytes[at] ^= 1;
        return bytes;
    }

    /// <summary>The directory entry puts the database at an offset where a second meta page could be.</summary>
    private static byte[] Tar()
    {
        var result = new MemoryStream();
        using (var tar = new TarWriter(result))
        {
            tar.WriteEntry(new UstarTarEntry(TarEntryType.Directory, "b"));
            tar.WriteEntry(new UstarTarEntry(TarEntryType.RegularFile, "b/s") { DataStream = new MemoryStream(Saved) });
        }
        return result.ToArray();
    }

    private async Task<(int Code, string Text)> RunAsync(params string[] command)
    {
        using var text = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, text, text);
        return (await CommandRunner.RunAsync(["snapshot", .. command, Input], terminal), text.ToString());
    }

    private sealed class OneByteStream(byte[] bytes) : MemoryStream(bytes)
    {
        public override bool CanSeek => false;

        public override int Read(byte[] buffer, int offset, int count) => base.Read(buffer, offset, Math.Min(count, 1));

        public override int Read(Span<byte> buffer) => base.Read(buffer[..Math.Min(buffer.Length, 1)]);
    }
}
