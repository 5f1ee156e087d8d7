using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class FlagsPageTests
{
    [Fact]
    public void The_page_is_current_and_lists_every_flag()
    {
        string path = Path.Combine(ServerTarget.Artifacts(), "..", "docs", "reference", "flags.md");
        if (Environment.GetEnvironmentVariable(FlagsPage.UpdateVariable) == "1")
            File.WriteAllText(path, FlagsPage.Render());

        string page = File.ReadAllText(path).ReplaceLineEndings();
        Assert.True(
            page == FlagsPage.Render().ReplaceLineEndings(),
            $"docs/reference/flags.md is out of date. Run: {FlagsPage.UpdateCommand}");
        Assert.All(FlagTable.All, flag => Assert.Contains($"`--{flag.Name}`", page, StringComparison.Ordinal));
    }

    [Fact]
    public void The_prefixes_that_the_page_names_mark_exactly_the_flags_that_etcd_lacks() => Assert.Equal(
        FlagTable.All.Where(static flag => flag.Versions == "EtcdNet").Select(static flag => flag.Name),
        FlagTable.All.Select(static flag => flag.Name)
            .Where(static name => name.Split('-')[0] is "etcdnet" or "backup"));
}
