using EtcdNet.Cli.Commands;
using EtcdNet.Cli.LocalCluster;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Host.Tests.LocalCluster;

/// <summary>Tests which server flags a local cluster passes to its members.</summary>
public sealed class MemberFlagsTests
{
    [Fact]
    public void Flags_after_two_dashes_are_for_the_members()
    {
        Command command = LocalClusterCommand.Definition;
        var own = new FlagValues(command.FlagsByName);
        IReadOnlyList<string>? rest = CommandArguments.Read(command, ["--members=5", "--", "--log-level", "warn"], own);
        Assert.NotNull(rest);
        Assert.Equal(5, own.Integer("members"));
        Assert.Equal("warn", MemberFlags.Read(rest).Text("log-level"));
    }

    [Fact]
    public void Every_flag_that_the_cluster_sets_is_rejected()
    {
        var member = new LocalMember("m1", 1, 2);
        foreach (string[] flag in member.Flags([member]).Chunk(2))
            Assert.StartsWith($"{flag[0]} cannot be passed to the members", Rejection(flag), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--wal-dir=wal", "cannot share one value")]
    [InlineData("-config-file=etcd.yml", "would replace the flags")]
    [InlineData("--log-levle=warn", "Did you mean --log-level?")]
    [InlineData("word", "not a valid command line flag")]
    [InlineData("--help", "lists the server flags")]
    public void Unusable_flags_are_explained(string flag, string reason) =>
        Assert.Contains(reason, Rejection([flag]), StringComparison.Ordinal);

    private static string Rejection(string[] flags)
    {
        ConfigurationException error = Assert.Throws<ConfigurationException>(() => MemberFlags.Read(flags));
        Assert.Equal(2, error.ExitCode);
        return error.Message;
    }
}
