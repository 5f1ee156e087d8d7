using EtcdNet.Core.Tests.Damage;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Membership;

public sealed class MemberHistoryTests
{
    /// <summary>The member may stop before it has asked its peers and stored its rivals again.</summary>
    [Fact]
    public async Task A_new_history_keeps_the_rivals()
    {
        await using RunningMember member = RunningMember.Open(
            MemberYard.Options, new SimDisk(), static error => Assert.Fail(error.ToString()), TimeProvider.System,
            Logger.None);
        member.History.SetRivals(["http://rival.test"]);
        ulong before = member.History.Record.HistoryId;

        member.History.BeginAnew();

        Assert.NotEqual(before, member.History.Record.HistoryId);
        Assert.Equal("http://rival.test", Assert.Single(member.History.Record.RivalUrls));
    }
}
