using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Files;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Checks that all YAML representations of a random configuration yield the same settings.</summary>
public sealed class SpellingTests(ITestOutputHelper output)
{
    private const int Rounds = 300;

    [Fact]
    public void Every_spelling_of_a_configuration_reads_the_same()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < Rounds; round++)
        {
            Dictionary<Flag, string> wanted = Configuration(random);
            var speller = new Speller(random);
            byte[] file = speller.Spell(wanted);
            ReadFile plain = ReadFile.Of(string.Concat(wanted.Select(static pair => $"\"{pair.Key.YamlPath}\": \"{pair.Value}\"\n")));
            Assert.Equal(wanted.Count, plain.Values.Given.Count);
            try
            {
                Assert.Equal(plain.Settings, ReadFile.Of(file).Settings);
            }
            catch (Exception)
            {
                output.WriteLine($"round {round}:\n{speller.Text}");
                throw;
            }
        }
    }

    [Fact]
    public void Any_text_is_read_or_refused_with_its_line()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        string[] samples = [ReadFile.Text("debian-sample.yml"), ReadFile.Text("kubernetes.yml"), ReadFile.Text("settings.json")];
        int refused = 0;
        for (int round = 0; round < Rounds * 10; round++)
        {
            string text = Damaged(random.GetItems(samples, 1)[0], random);
            try
            {
                ConfigurationFile.Parse(text, "etcd.yml", new FlagValues(), Logger.None);
            }
            catch (ConfigurationException error)
            {
                refused++;
                Assert.Matches("^etcd.yml: line [1-9][0-9]*: ", error.Message);
            }
            catch (Exception)
            {
                output.WriteLine($"round {round}:\n{text}");
                throw;
            }
        }
        Assert.InRange(refused, Rounds, Rounds * 9);
    }

    private static string Damaged(string text, Random random)
    {
        for (int changes = random.Next(1, 4); changes > 0; changes--)
        {
            int at = random.Next(text.Length);
            text = text.Remove(at, random.Next(Math.Min(20, text.Length - at))).Insert(at, random.GetItems(["", "\n", "\t", " ", ":", "- ", "[", "]", "{", "}", "'", "\"", "&a ", "*a", "!", "|\n", ">", "%", "?", "---", "<<: ", "\\", "\u00A0", "\u0007"], 1)[0]);
        }
        return text;
    }

    private static Dictionary<Flag, string> Configuration(Random random)
    {
        Flag[] flags = [.. FlagTable.ByYamlPath.Values.Where(static flag => flag.Status is FlagStatus.Built or FlagStatus.Ignored).OrderBy(static flag => flag.Name, StringComparer.Ordinal)];
        random.Shuffle(flags);
        return flags.Take(random.Next(1, 15)).ToDictionary(static flag => flag, flag => Value(flag, random));
    }

    private static string Value(Flag flag, Random random) => flag.Kind switch
    {
        FlagKind.Bool => random.Next(2) == 0 ? "true" : "false",
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => (random.Next(1, 5_000) * (long)Math.Pow(10, random.Next(6))).ToString(CultureInfo.InvariantCulture),
        FlagKind.Duration => $"{random.Next(1, 5_000)}ms",
        FlagKind.Urls => string.Join(',', Enumerable.Range(1, random.Next(1, 4)).Select(static port => $"http://127.0.0.1:{port}")),
        FlagKind.Choice => random.GetItems([.. flag.Choices.Where(static choice => choice.Length > 0)], 1)[0],
        FlagKind.List => string.Join(',', random.GetItems(["a", "b-1", "größe", "x.y"], random.Next(1, 4))),
        _ => random.GetItems(["x", "/var/lib/a b", "größe", "a#b", "it's", "k=v,l=w", "007", "no", "1.10", "*", "a: b", "日本"], 1)[0],
    };
}
