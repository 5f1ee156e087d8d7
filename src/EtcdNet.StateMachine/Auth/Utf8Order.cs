using System.Collections.Immutable;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Auth;

/// <summary>Orders names by their UTF-8 bytes, as etcd does. .NET's ordinal comparer uses UTF-16 code units.</summary>
internal sealed class Utf8Order : IComparer<string>
{
    private readonly bool _countsAccesses = PageAccesses.AreCounted;

    public static Utf8Order Instance { get; } = new();

    /// <summary>The empty set in this order.</summary>
    public static ImmutableSortedSet<string> NoNames { get; } = ImmutableSortedSet.Create<string>(Instance);

    public int Compare(string? x, string? y)
    {
        if (_countsAccesses)
            PageAccesses.Add();
        if (ReferenceEquals(x, y))
            return 0;
        ReadOnlySpan<char> one = x, other = y;
        int at = one.CommonPrefixLength(other);
        return at == one.Length || at == other.Length ? one.Length - other.Length : Rank(one[at]) - Rank(other[at]);
    }

    // A surrogate is part of a character above all others.
    private static int Rank(char unit) => char.IsSurrogate(unit) ? unit + 0x10000 : unit;
}
