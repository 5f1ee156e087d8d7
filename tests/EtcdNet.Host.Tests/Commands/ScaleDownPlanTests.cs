using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>In the member lists, ! marks an unhealthy member and ? a learner. An unstarted one has no name.</summary>
public sealed class ScaleDownPlanTests
{
    [Theory]
    [InlineData("e-0 e-1 e-2", 3, null)]
    [InlineData("e-9 e-10 e-0", 1, "e-10")]
    [InlineData("e-0 e-1! e-2 e-3?", 1, "e-1")]
    [InlineData("e-0 e-1? e-2", 1, "e-1")]
    [InlineData("e-0 e-1 !", 1, "")]
    [InlineData("e-0 e-1 e-2 e-3! e-4!", 3, "e-4")]
    public void Unhealthy_voters_leave_first_and_then_learners(string members, int size, string? next) =>
        Assert.Equal(next, Next(members, size)?.Name);

    [Theory]
    [InlineData("e-0 default", 1, false, "does not end in an ordinal")]
    [InlineData("e-0 e-99999999999", 1, false, "does not end in an ordinal")]
    [InlineData("e-0 f-1", 1, false, "different prefixes")]
    [InlineData("e-1 e-2 e-3", 2, false, "0 names end in the ordinal 0")]
    [InlineData("e-0 e-0 e-1", 1, false, "2 names end in the ordinal 0")]
    [InlineData("e-0", int.MaxValue, false, "0 names end in the ordinal 1")]
    [InlineData("e-0 ? e-2", 2, true, "ordinal 1 has started")]
    [InlineData("e-0 e-1? e-2", 2, true, "it is a learner")]
    [InlineData("e-0 e-1! e-2", 2, true, "e-1 must stay")]
    [InlineData("e-0 e-1! e-2!", 1, true, "too few")]
    public void An_unsafe_removal_is_rejected(string members, int size, bool isTemporary, string message)
    {
        var error = Assert.Throws<ClientCallException>(() => Next(members, size));
        Assert.Contains(message, error.Message);
        Assert.Equal(isTemporary, error.StatusCode == StatusCode.Unavailable);
    }

    private static Member? Next(string list, int size)
    {
        string[] words = list.Split(' ');
        Member[] members =
        [
            .. words.Select(static (word, i) =>
                new Member { ID = (ulong)i, Name = word.TrimEnd('!', '?'), IsLearner = word.EndsWith('?') }),
        ];
        return ScaleDownPlan.Next(
            members, ScaleDownPlan.Staying(members, size), member => words[member.ID].EndsWith('!') ? "down" : null);
    }
}
