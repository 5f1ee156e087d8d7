using System.Text;
using System.Text.RegularExpressions;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>
/// Checks that typical configuration files keep their meaning when editors or Windows tools reformat them.
/// </summary>
public sealed partial class SampleTests
{
    private static readonly UTF8Encoding Marked = new(encoderShouldEmitUTF8Identifier: true);

    private static readonly string[] Samples = ["debian-sample.yml", "kubernetes.yml", "chart.yml", "ansible.yml", "settings.json"];

    private static readonly Dictionary<string, Func<string, byte[]>> Ways = new(StringComparer.Ordinal)
    {
        ["UTF-8 with a mark"] = static text => [.. Marked.GetPreamble(), .. Marked.GetBytes(text)],
        ["UTF-16"] = static text => [.. Encoding.Unicode.GetPreamble(), .. Encoding.Unicode.GetBytes(text)],
        ["UTF-16, high byte first"] = static text => [.. Encoding.BigEndianUnicode.GetPreamble(), .. Encoding.BigEndianUnicode.GetBytes(text)],
        ["lines of Windows"] = static text => Saved(text.Replace("\n", "\r\n", StringComparison.Ordinal)),
        ["lines of an old Mac"] = static text => Saved(text.Replace('\n', '\r')),
        ["mixed lines"] = static text => Saved(SecondLineBreak().Replace(text, "$1\n$2\r\n")),
        ["no last line break"] = static text => Saved(text.TrimEnd('\n')),
        ["blanks at the end of lines"] = static text => Saved(text.Replace("\n", "  \n", StringComparison.Ordinal)),
        ["empty lines"] = static text => Saved(text.Replace("\n", "\n  \n", StringComparison.Ordinal)),
        ["other letter case of keys"] = static text => Saved(Key().Replace(text, static key => key.Value.ToUpperInvariant())),
        ["capital booleans"] = static text => Saved(Boolean().Replace(text, static word => word.Value.ToUpperInvariant())),
        ["numbers in quotes"] = static text => Saved(Number().Replace(text, ": \"$1\"$2")),
        ["numbers as floats"] = static text => Saved(Number().Replace(text, static number => number.Value.Contains('e', StringComparison.Ordinal) ? number.Value : $": {number.Groups[1]}.0{number.Groups[2]}")),
        ["more after it"] = static text => Saved(text + "---\nname: another\n"),
    };

    public static TheoryData<string, string> Saves
    {
        get
        {
            var all = new TheoryData<string, string>();
            foreach (string sample in Samples)
            {
                foreach (string way in Ways.Keys)
                    all.Add(sample, way);
            }
            return all;
        }
    }

    [Theory]
    [MemberData(nameof(Saves))]
    public void A_sample_reads_the_same_however_it_is_saved(string sample, string way)
    {
        string text = ReadFile.Text(sample);
        byte[] saved = Ways[way](text);
        if (!(sample == "settings.json" && way is "numbers as floats"))
            Assert.NotEqual(Saved(text), saved);
        Assert.Equal(ReadFile.Of(text).Settings, ReadFile.Of(saved).Settings);
    }

    [Fact]
    public void The_samples_start()
    {
        foreach (string sample in Samples)
        {
            Starter run = Starter.Run("--config-file", ReadFile.PathOf(sample));
            Assert.True(run.Result.Options is not null, $"{sample}: {run.Error}");
            Assert.DoesNotContain("unrecognized key", run.Error, StringComparison.Ordinal);
        }
        Assert.Equal(8_589_934_592,
            Starter.Run("--config-file", ReadFile.PathOf("chart.yml")).Options.Member.QuotaBytes);
        Assert.Equal(TimeSpan.FromSeconds(5), Starter.Run("--config-file", ReadFile.PathOf("chart.yml")).Options.GrpcKeepaliveMinTime);
    }

    private static byte[] Saved(string text) => Encoding.UTF8.GetBytes(text);

    [GeneratedRegex("(.*)\n(.*)\n")]
    private static partial Regex SecondLineBreak();

    [GeneratedRegex("(?m)^ *\"?[a-z-]+(?=\"?:)")]
    private static partial Regex Key();

    [GeneratedRegex("(?<=: )(true|false|yes|no)(?=,?$)", RegexOptions.Multiline)]
    private static partial Regex Boolean();

    [GeneratedRegex(": ([0-9][0-9.e+]*)(,?)$", RegexOptions.Multiline)]
    private static partial Regex Number();
}
