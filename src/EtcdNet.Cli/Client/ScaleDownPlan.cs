using System.Globalization;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>Decides which member to remove next. An error with the code Unavailable may be temporary.</summary>
internal static class ScaleDownPlan
{
    /// <summary>Returns the members with the ordinals 0 to <paramref name="size"/> - 1, in that order.</summary>
    /// <exception cref="ClientCallException">The names do not identify these members.</exception>
    public static List<Member> Staying(IReadOnlyList<Member> members, int size)
    {
        List<Member> named = [.. members.Where(static member => member.Name.Length > 0)];
        if (named.Find(static member => Ordinal(member) < 0) is { } odd)
            throw Invalid($"the name {odd.Name} does not end in an ordinal; use 'etcdnet member remove'");
        if (named.Find(member => Prefix(member) != Prefix(named[0])) is { } other)
            throw Invalid($"{named[0].Name} and {other.Name} have different prefixes; use 'etcdnet member remove'");
        List<Member> staying = [];
        while (staying.Count < size)
        {
            List<Member> found = named.FindAll(member => Ordinal(member) == staying.Count);
            if (found.Count == 0 && named.Count < members.Count)
                throw NotYet($"no member with the ordinal {staying.Count} has started");
            staying.Add(found is [var only]
                ? only
                : throw Invalid($"the members numbered 0 to {size - 1} must stay, but {found.Count} names end in the "
                    + $"ordinal {staying.Count}; for other names, use 'etcdnet member remove'"));
        }
        return staying;
    }

    /// <summary>Returns the next member to remove; null if only the staying ones remain.</summary>
    /// <param name="members">All members.</param>
    /// <param name="staying">The members that stay.</param>
    /// <param name="problemOf">Returns null if a voter has proven its health, and otherwise the reason.</param>
    /// <exception cref="ClientCallException">No removal is safe now.</exception>
    public static Member? Next(IReadOnlyList<Member> members, List<Member> staying, Func<Member, string?> problemOf)
    {
        foreach (Member member in staying)
        {
            if ((member.IsLearner ? "it is a learner" : problemOf(member)) is { } problem)
                throw NotYet($"{member.Name} must stay, but is not a healthy voter: {problem}");
        }
        List<Member> leaving = [.. members.Except(staying)];
        leaving.Sort(static (one, other) => Ordinal(other).CompareTo(Ordinal(one)));
        Member? next = leaving.Find(member => !member.IsLearner && problemOf(member) is not null)
            ?? leaving.Find(static member => member.IsLearner) ?? leaving.FirstOrDefault();
        // A member that is unreachable only from here may be the one that the quorum depends on.
        Member[] rest = [.. members.Where(member => !member.IsLearner && member.ID != next?.ID)];
        return rest.Count(member => problemOf(member) is null) > rest.Length / 2
            ? next
            : throw NotYet("too few of the remaining voters are known to be healthy; add their URLs to --endpoints");
    }

    /// <summary>Creates the error for an obstacle that may be temporary.</summary>
    public static ClientCallException NotYet(string message) => new(StatusCode.Unavailable, message);

    /// <summary>Creates the error for an obstacle that waiting does not remove.</summary>
    public static ClientCallException Invalid(string message) => new(StatusCode.InvalidArgument, message);

    private static string Prefix(Member member) => member.Name.AsSpan().TrimEnd("0123456789").ToString();

    private static int Ordinal(Member member) =>
        int.TryParse(member.Name.AsSpan(Prefix(member).Length), CultureInfo.InvariantCulture, out int n) ? n : -1;
}
