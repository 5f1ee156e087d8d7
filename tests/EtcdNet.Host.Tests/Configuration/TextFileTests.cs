using System.Text;
using EtcdNet.Cli.Migration;
using EtcdNet.Runtime;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>A text file is read exactly, or refused with its name.</summary>
public sealed class TextFileTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Path => _directory.At("file");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Any_text_survives_any_marked_encoding_and_a_cut_character_is_refused()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        Encoding[] encodings =
            [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32];
        string[] pieces = ["a", "é", "中", "😀", "\r\n", "\n"];
        for (int round = 0; round < 200; round++)
        {
            string text = string.Concat(random.GetItems(pieces, random.Next(20))) + "😀";
            File.WriteAllText(Path, text, encodings[round % encodings.Length]);
            Assert.True(text == TextFile.Read(Path), $"seed {seed}, round {round}");
            File.WriteAllBytes(Path, File.ReadAllBytes(Path)[..^random.Next(1, 4)]);
            Assert.Equal(
                $"{Path}: line {text.Count('\n') + 1}: {TextFile.NotText}",
                Assert.Throws<InvalidDataException>(() => TextFile.Read(Path)).Message);
        }
    }

    [Fact]
    public void An_environment_file_may_have_invalid_bytes_only_in_comments()
    {
        File.WriteAllText(Path, "# Größe\nETCD_NAME=a\n", Encoding.Latin1);
        Assert.Equal(["ETCD_NAME=a"], ServerLaunch.ReadEnvironmentFile(Path));
        File.WriteAllText(Path, "ETCD_DATA_DIR=/Größe\n", Encoding.Latin1);
        Assert.StartsWith(Path, Assert.Throws<InvalidDataException>(() => ServerLaunch.OfFile(Path, null)).Message);
    }
}
