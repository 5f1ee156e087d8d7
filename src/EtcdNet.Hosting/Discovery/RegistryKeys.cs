using System.Globalization;
using Google.Protobuf;

namespace EtcdNet.Hosting.Discovery;

/// <summary>
/// The keys that the discovery service uses for one discovery token (one new cluster). They are the same as etcd's.
/// </summary>
/// <param name="token">Identifies the new cluster.</param>
/// <param name="memberId">The ID of this member.</param>
internal sealed class RegistryKeys(string token, ulong memberId)
{
    /// <summary>The keys for messages. A host that knows the token can register as a member.</summary>
    public static RegistryKeys Shown { get; } = new("TOKEN", 0);

    /// <summary>The key that holds the initial cluster size.</summary>
    public string Size { get; } = Join(token, "_config", "size");

    /// <summary>Prefix of the keys of all members.</summary>
    public string Members { get; } = Join(token, "members");

    /// <summary>Key of this member.</summary>
    public string Self { get; } = Join(token, "members", memberId.ToString("x", CultureInfo.InvariantCulture));

    /// <summary>The exclusive end of the range of keys that start with <see cref="Members"/>.</summary>
    public ByteString MembersEnd => ByteString.CopyFromUtf8(Members[..^1] + (char)(Members[^1] + 1));

    /// <summary>
    /// Joins paths like Go's path.Join. A token may contain slashes and dots, and all members must compute the same
    /// key.
    /// </summary>
    private static string Join(params string[] parts)
    {
        var path = new List<string>();
        foreach (string part in string.Join('/', ["_etcd", "registry", .. parts]).Split('/'))
        {
            if (part == ".." && path.Count > 0)
                path.RemoveAt(path.Count - 1);
            else if (part is not ("" or "." or ".."))
                path.Add(part);
        }
        return "/" + string.Join('/', path);
    }
}
