using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Protocol.Wire;
using EtcdNet.Testing;

namespace EtcdNet.Protocol.Tests.Wire;

/// <summary>Members decode password hashes when they apply an entry, so every runtime must agree with etcd.</summary>
public sealed partial class GoBase64Tests
{
    [Fact]
    public void The_grammar_is_that_of_etcd_and_unused_bits_are_ignored()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < 50_000; round++)
        {
            string text = new string(random.GetItems("AQRg/+9z".AsSpan(), random.Next(150))) + "=="[random.Next(3)..];
            for (int i = random.Next(4); i > 0; i--)
                text = text.Insert(random.Next(text.Length + 1), "\r\n\r\n\n= \t-é"[random.Next(10)].ToString());
            string plain = text.ReplaceLineEndings("");
            string? expected = Grammar().IsMatch(plain)
                ? Convert.ToHexString(Convert.FromBase64String(plain.Replace('=', 'A'))[..^plain.Count('=')])
                : null;

            bool isValid = GoBase64.TryDecode(Encoding.UTF8.GetBytes(text), out ReadOnlyMemory<byte> bytes);

            Assert.True(expected == (isValid ? Convert.ToHexString(bytes.Span) : null), $"seed {seed}: {text}");
        }
    }

    [GeneratedRegex("^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$")]
    private static partial Regex Grammar();
}
