using System.Text;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>Tests the readable form of Kubernetes values.</summary>
public sealed class KubernetesValueTests(ITestOutputHelper output)
{
    private const string Heading = "apiVersion: v1\nkind: Pod\n";

    private static readonly byte[] s_sample = Pod(
        Field(1, Field(1, "web"), Field(2, ""), Field(8, Field(1, 1_700_000_000), Field(2, 0)),
            Field(11, Field(1, "app"), Field(2, "shop")), Field(11, Field(1, "tier"), Field(2, "")), Field(99, -1)),
        Field(2, Field(1, "hi"), Field(2, "a\nb\u202e\n"), Field(3, new byte[] { 0xff, 0x1b })));

    [Fact]
    public void Metadata_has_names_and_other_fields_have_numbers() => Assert.Equal(Heading + """
        metadata:
          name: web
          creationTimestamp: 2023-11-14T22:13:20Z
          labels:
            app: shop
            tier: ""
          99: -1
        2:
          1: hi
          2: |
            a
            b\u202e
          3: (hex)
            ff1b

        """, KubernetesValue.Describe(s_sample));

    [Theory]
    [InlineData("")]
    [InlineData("{\"kind\":\"Pod\"}")]
    [InlineData("k8s\0")]
    [InlineData("k8s\0\n\u007f")]
    [InlineData("k8s:enc:aescbc")]
    public void Other_values_are_not_described(string value) =>
        Assert.Null(KubernetesValue.Describe(Encoding.UTF8.GetBytes(value)));

    [Fact]
    public void An_encrypted_value_shows_its_provider_and_whether_it_changed()
    {
        string? text = KubernetesValue.Describe("k8s:enc:kms:v2:vault:a:b"u8);
        Assert.StartsWith("Encrypted by Kubernetes\nprovider: kms v2\nname: vault\n", text, StringComparison.Ordinal);
        Assert.NotEqual(text, KubernetesValue.Describe("k8s:enc:kms:v2:vault:a:c"u8));
    }

    [Fact]
    public void The_depth_and_the_length_are_bounded()
    {
        string deep = KubernetesValue.Describe(Pod(Nest(Field(1, 1), 5000)))!;
        Assert.Equal(KubernetesValue.DepthMax, deep.Split("2:\n").Length - 1);
        byte[] wide = Field(2, Enumerable.Repeat(Field(1, new byte[] { 0x80 }), 90_000).ToArray());
        string text = KubernetesValue.Describe(Pod(Nest(wide, 20)))!;
        Assert.InRange(text.Length, KubernetesValue.LengthMax, KubernetesValue.LengthMax + 500);
        Assert.Contains("The rest is not shown", text, StringComparison.Ordinal);
        byte[] lines = Pod(Nest(Field(2, "a" + new string('\n', 85_000)), 23));
        Assert.InRange(KubernetesValue.Describe(lines)!.Length, lines.Length, 9 * lines.Length);
        Assert.All(Enumerable.Range(1, 60), shift =>
        {
            string euros = new string('a', shift) + string.Concat(Enumerable.Repeat("\n\u20ac", 5000));
            string cut = KubernetesValue.Describe(Pod(Nest(Field(2, euros), 23)))!;
            Assert.Contains("The rest is not shown", cut, StringComparison.Ordinal);
            Assert.DoesNotContain('\ufffd', cut);
        });
        byte[] many = Field(2, Enumerable.Repeat(Field(1, 0), KubernetesValue.FieldsMax).ToArray());
        Assert.StartsWith(Heading + "2: (hex)\n", KubernetesValue.Describe(Pod(many)), StringComparison.Ordinal);

        static byte[] Nest(byte[] leaf, int depth) =>
            Enumerable.Range(0, depth).Aggregate(leaf, static (inner, _) => Field(2, inner));
    }

    [Fact]
    public void Random_trees_are_shown_exactly_and_damaged_values_stay_printable()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 3000; round++)
        {
            var expected = new StringBuilder(Heading);
            byte[] value = Pod(RandomField(random, 0, expected));
            Assert.Equal(expected.ToString(), KubernetesValue.Describe(value));

            byte[] damaged = round % 2 == 0 ? value : [.. s_sample];
            for (int i = random.Next(3); i >= 0; i--)
                damaged[random.Next(damaged.Length)] = (byte)random.Next(256);
            Assert.DoesNotMatch(@"[\p{Cc}\p{Cf}-[\n]]", KubernetesValue.Describe(damaged) ?? "");
        }
    }

    private static byte[] RandomField(Random random, int depth, StringBuilder expected)
    {
        // The tags of these numbers contain a control character, so a message is never mistaken for text.
        int number = random.Next(16, 100);
        expected.Append(' ', 2 * depth).Append(number).Append(':');
        switch (random.Next(depth < 5 ? 4 : 2))
        {
            case 0:
                long integer = random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64);
                expected.Append($" {integer}\n");
                return Field(number, integer);
            case 1:
                string text = random.GetString("abhx(*:/ \u00e9", random.Next(1, 200));
                expected.Append($" {text}\n");
                return Field(number, text);
            default:
                expected.Append('\n');
                return Field(number, Enumerable.Range(0, random.Next(1, 4))
                    .Select(_ => RandomField(random, depth + 1, expected)).ToArray());
        }
    }

    private static byte[] Pod(params byte[][] fields) =>
        [.. "k8s\0"u8, .. Field(1, Field(1, "v1"), Field(2, "Pod")), .. Field(2, fields), .. Field(3, "")];

    private static byte[] Field(int number, string text) => Field(number, Encoding.UTF8.GetBytes(text));

    private static byte[] Field(int number, long integer) => [.. Varint(number << 3), .. Varint(integer)];

    private static byte[] Field(int number, params byte[][] parts) =>
        [.. Varint((number << 3) | 2), .. Varint(parts.Sum(part => part.Length)), .. parts.SelectMany(part => part)];

    private static byte[] Varint(long value)
    {
        byte[] bytes = new byte[CodedOutputStream.ComputeInt64Size(value)];
        using var stream = new CodedOutputStream(bytes);
        stream.WriteInt64(value);
        return bytes;
    }
}
