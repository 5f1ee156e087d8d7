using System.Text;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide;

/// <summary>
/// Generates keys and values like those of Kubernetes. Each depends only on the seed and its number. Thread-safe.
/// </summary>
internal sealed class Dataset(int seed)
{
    private const string Alphabet = "bcdfghjklmnpqrstvwxz2456789";
    private static readonly string[] _words =
    [
        "api", "auth", "billing", "cache", "checkout", "frontend", "gateway", "indexer", "ingress", "ledger",
        "metrics", "monitoring", "notifications", "orders", "payments", "postgres", "search", "storage", "web",
    ];

    private static readonly string[] _fields =
    [
        "name", "namespace", "uid", "image", "nodeName", "containerID", "serviceAccountName", "mountPath", "reason",
        "app.kubernetes.io/name", "pod-template-hash", "schedulerName", "secretName", "lastTransitionTime",
    ];

    /// <summary>The seed.</summary>
    public int Seed => seed;

    /// <summary>Returns the prefix of a resource's keys, such as <c>/registry/pods/</c>.</summary>
    public static ByteString Prefix(string resource) => ByteString.CopyFromUtf8($"/registry/{resource}/");

    /// <summary>Returns the end of the range of a resource's keys.</summary>
    public static ByteString PrefixEnd(string resource) => ByteString.CopyFromUtf8($"/registry/{resource}0");

    /// <summary>
    /// Returns a key such as <c>/registry/pods/orders-3/cache-7c9fd4b2-x2k4q</c>. The numbers below 14 million have
    /// different keys, in random order.
    /// </summary>
    public ByteString Key(string resource, int number)
    {
        // Eight consecutive pods belong to one deployment.
        ulong owner = Mix(number / 8, 1);
        Span<char> suffix = stackalloc char[5];
        ulong rest = ((ulong)number * 1_000_003) + (Mix(0, 2) >> 32);
        for (int i = 0; i < suffix.Length; i++, rest /= (ulong)Alphabet.Length)
            suffix[i] = Alphabet[(int)(rest % (ulong)Alphabet.Length)];
        return ByteString.CopyFromUtf8(
            $"/registry/{resource}/{Word(owner)}-{(owner >> 8) % 4}/{Word(owner >> 16)}-{owner >> 32:x8}-{suffix}");
    }

    /// <summary>Returns JSON-like ASCII text of exactly this length, with recurring names and random IDs.</summary>
    public ByteString Value(int number, int bytes)
    {
        var text = new StringBuilder("{", bytes + 64);
        for (ulong field = 3; text.Length < bytes; field++)
        {
            ulong random = Mix(number, field);
            text.Append('"').Append(_fields[(random >> 8) % (ulong)_fields.Length]).Append("\":\"");
            text.Append(Word(random)).Append('-').Append((uint)(random >> 32)).Append("\",");
        }

        return ByteString.CopyFromUtf8(text.ToString(0, bytes));
    }

    /// <summary>Returns a random number below <paramref name="count"/> for the call with this number.</summary>
    public int Pick(int number, int count) => (int)(Mix(number, 0) % (ulong)count);

    private static string Word(ulong random) => _words[(random & 0xff) % (ulong)_words.Length];

    /// <summary>The output function of SplitMix64.</summary>
    private ulong Mix(int number, ulong purpose)
    {
        ulong state = ((((ulong)(uint)seed << 32) | (uint)number) * 0x9e3779b97f4a7c15)
            + (purpose * 0xd1342543de82ef95);
        state = (state ^ (state >> 30)) * 0xbf58476d1ce4e5b9;
        state = (state ^ (state >> 27)) * 0x94d049bb133111eb;
        return state ^ (state >> 31);
    }
}
