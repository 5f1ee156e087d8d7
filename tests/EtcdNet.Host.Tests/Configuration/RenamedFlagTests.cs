using EtcdNet.Configuration.Flags;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>A flag given under both names does not stop the server, and a warning says which value is used.</summary>
public sealed class RenamedFlagTests
{
    private const string Warning = "flag is set under both its old and its new name";

    public static TheoryData<string> OldNames =>
        [.. FlagTable.All.Where(static flag => flag.ReplacedBy is not null).Select(static flag => flag.Name)];

    [Theory]
    [MemberData(nameof(OldNames))]
    public void Every_renamed_flag_is_reported(string name)
    {
        Flag old = FlagTable.ByName[name], current = FlagTable.ByName[old.ReplacedBy!];
        string oldFlag = $"--{name}={(old.IsSwitch ? "true" : old.Default)}";
        Starter run = Starter.Run($"--{current.Name}={current.Default}", oldFlag);
        Assert.NotNull(run.Options);
        Assert.Contains($"\"used\":\"{current.Name}={current.Default}\"", run.Error, StringComparison.Ordinal);
        Starter onlyOld = Starter.Run(oldFlag);
        Assert.NotNull(onlyOld.Options);
        Assert.DoesNotContain(Warning, onlyOld.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void The_new_name_wins_in_flags_variables_and_files()
    {
        Starter[] runs =
        [
            Starter.Run("--corrupt-check-time=2h", "--experimental-corrupt-check-time=1h"),
            Starter.RunWith(new() { ["ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME"] = "1h" }, "--corrupt-check-time=2h"),
            Starter.RunWith(new() { ["ETCD_CORRUPT_CHECK_TIME"] = "2h" }, "--experimental-corrupt-check-time=1h"),
            Starter.RunFile("corrupt-check-time: 2h\nexperimental-corrupt-check-time: 1h\n"),
        ];
        Assert.All(runs, static run =>
        {
            Assert.Equal(TimeSpan.FromHours(2), run.Options.Member.CorruptCheckInterval);
            Assert.Contains(Warning, run.Error, StringComparison.Ordinal);
            Assert.Contains("\"used\":\"corrupt-check-time=2h", run.Error, StringComparison.Ordinal);
            Assert.Contains("\"ignored\":\"experimental-corrupt-check-time=1h", run.Error, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void A_switch_that_is_off_does_not_conflict()
    {
        Starter run = Starter.Run("--debug=false", "--log-level=warn");
        Assert.DoesNotContain(Warning, run.Error, StringComparison.Ordinal);
    }
}
