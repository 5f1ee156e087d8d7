using System.Text;

namespace EtcdNet.StateMachine.Auth;

/// <summary>Orders names by their UTF-8 bytes, as etcd does. .NET's ordinal comparer uses UTF-16 code units.</summary>
internal sealed class Utf8Order : IComparer<string>
{
    public static Utf8Order Instance { get; } = new();

    public int Compare(string? x, string? y) =>
        Encoding.UTF8.GetBytes(x ?? "").AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(y ?? ""));
}
