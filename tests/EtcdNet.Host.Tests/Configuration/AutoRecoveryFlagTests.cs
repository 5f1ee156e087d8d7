using EtcdNet.Operations.AutoRecovery;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class AutoRecoveryFlagTests
{
    [Fact]
    public void Each_feature_needs_its_switch()
    {
        Assert.Null(Starter.Run("--etcdnet-auto-promote-after=5s").Options.AutoRecovery);

        AutoRecoveryOptions promote = Starter.Run("--etcdnet-auto-promote").Options.AutoRecovery!;
        Assert.Equal(TimeSpan.FromSeconds(30), promote.PromoteAfter);
        Assert.Null(promote.DisarmAfter);

        AutoRecoveryOptions disarm =
            Starter.RunWith(new() { ["ETCD_ETCDNET_AUTO_DISARM"] = "true" }).Options.AutoRecovery!;
        Assert.Equal(TimeSpan.FromMinutes(1), disarm.DisarmAfter);
        Assert.Null(disarm.PromoteAfter);
    }

    [Fact]
    public void The_configuration_file_sets_the_period_and_permanent_learners()
    {
        AutoRecoveryOptions options = Starter.RunFile(
            "etcdnet-auto-promote: true\netcdnet-auto-promote-after: 5s\netcdnet-auto-promote-exclude: a,b\n")
            .Options.AutoRecovery!;
        Assert.Equal(TimeSpan.FromSeconds(5), options.PromoteAfter);
        Assert.Equal("a b", string.Join(' ', options.PermanentLearners));
    }

    [Theory]
    [InlineData("--etcdnet-auto-promote", "999ms")]
    [InlineData("--etcdnet-auto-disarm", "25h")]
    public void A_period_out_of_range_is_rejected(string flag, string period)
    {
        Starter run = Starter.Run(flag, $"{flag}-after={period}");
        Assert.Null(run.Result.Options);
        Assert.Contains($"{flag}-after must be between 1s and 24h", run.Error, StringComparison.Ordinal);
    }
}
