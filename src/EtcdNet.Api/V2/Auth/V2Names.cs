using System.Text;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Rules for the names of users and roles.</summary>
internal static class V2Names
{
    /// <summary>The user and the role that manage the cluster.</summary>
    public const string Root = "root";

    /// <summary>The role of clients without credentials.</summary>
    public const string Guest = "guest";

    /// <summary>Orders strings by their UTF-8 bytes, as etcd does.</summary>
    public static Comparer<string> Order { get; } = Comparer<string>.Create(
        static (left, right) => Encoding.UTF8.GetBytes(left).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(right)));

    /// <summary>
    /// Returns whether a name is a single path segment. Any other name could select a record outside the auth
    /// directories, such as a key that clients can write.
    /// </summary>
    public static bool IsValid(string name) => name is not ("" or "." or "..") && !name.Contains('/');
}
