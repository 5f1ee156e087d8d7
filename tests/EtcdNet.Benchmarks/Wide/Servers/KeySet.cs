using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The generated keys of one resource. <c>Size</c> is the suffix of the rows that use them.</summary>
internal sealed record KeySet(string Size, string Resource, int Count, int ValueBytes = 256)
{
    /// <summary>The small input of most rows.</summary>
    public static KeySet Services { get; } = new("100", "services", 100);

    /// <summary>The large input of most rows.</summary>
    public static KeySet Pods { get; } = new("20k", "pods", 20_000);

    /// <summary>Keys with large values.</summary>
    public static KeySet Secrets { get; } = new("60kb", "secrets", 100, 60_000);

    /// <summary>The small and the large input.</summary>
    public static IReadOnlyList<KeySet> Both { get; } = [Services, Pods];

    /// <summary>The start of the keys' range.</summary>
    public ByteString Prefix => Dataset.Prefix(Resource);

    /// <summary>The end of the keys' range.</summary>
    public ByteString End => Dataset.PrefixEnd(Resource);
}
