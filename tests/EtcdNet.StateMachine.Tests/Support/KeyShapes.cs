using System.Text;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Tests.Support;

/// <summary>Generates keys that stress the prefixes, separators and length limits of pages.</summary>
internal static class KeyShapes
{
    private static readonly string[] s_parts = ["a", "/registry/pods/", "\0", "\0\0\0\0\0", "\u00ff", "\u00ff\u00ff"];

    public static string Next(Random random, string shape) => shape switch
    {
        "short" => $"{random.Next(20_000)}",
        "parts" => string.Concat(random.GetItems(s_parts, random.Next(1, 8))),
        "nested" => new string(random.Next(2) == 0 ? 'a' : '\0', random.Next(1, 1500)),
        "limit" => new string('p', Page.KeyBytesMax - 6) + Next(random, "short").PadRight(random.Next(9), '\0'),
        "folders" => new string((char)random.Next(1 + random.Next(60)), 130) + Next(random, "short"),
        "wide" => $"{random.Next(400):d3}{new string('w', 130)}{random.Next(40)}",
        "long" => new string('l', 5000) + Next(random, "short"),
        _ => Next(random, random.GetItems(["short", "parts", "nested", "limit", "folders", "wide", "long"], 1)[0]),
    };

    public static byte[] Bytes(string key) => Encoding.Latin1.GetBytes(key);

    public static string Text(ReadOnlySpan<byte> key) => Encoding.Latin1.GetString(key);
}
