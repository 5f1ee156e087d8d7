using EtcdNet.Cli.Commands.Admin;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests which member a name or ID selects.</summary>
public sealed class MemberArgumentTests
{
    private static readonly Member[] s_members =
    [
        new() { ID = 0x11, Name = "etcd1" }, new() { ID = 0x22, Name = "db2" }, new() { ID = 0x33, Name = "11" },
        new() { ID = 0x44, Name = "twin" }, new() { ID = 0x55, Name = "twin" }, new() { ID = 0x66 },
        new() { ID = 0xab, Name = "ab" },
    ];

    [Theory]
    [InlineData("etcd1", 0x11)]
    [InlineData("db2", 0x22)]
    [InlineData("22", 0x22)]
    [InlineData("011", 0x11)]
    [InlineData("55", 0x55)]
    [InlineData("66", 0x66)]
    [InlineData("ab", 0xab)]
    [InlineData("AB", 0xab)]
    [InlineData("77", 0x77)]
    public void A_word_selects_its_only_match(string word, int id) =>
        Assert.Equal((ulong)id, MemberArgument.Select(word, s_members));

    [Theory]
    [InlineData("twin", "matches several members", "55  twin")]
    [InlineData("11", "matches several members", "33  11")]
    [InlineData("etcd", "no member has", "66  (unstarted)")]
    [InlineData("ETCD1", "no member has", "11  etcd1")]
    [InlineData("", "no member has", "11  etcd1")]
    [InlineData("0", "no member has", "11  etcd1")]
    public void Any_other_word_fails_with_the_candidates(string word, string cause, string candidate)
    {
        string message = Assert.Throws<IOException>(() => MemberArgument.Select(word, s_members)).Message;
        Assert.Contains(cause, message, StringComparison.Ordinal);
        Assert.Contains(candidate, message, StringComparison.Ordinal);
    }
}
