using EtcdNet.Cli.Setup;

namespace EtcdNet.Host.Tests.Commands;

public sealed partial class SetupCommandTests
{
    private const string Voters = "a=https://a.test:2380,b=https://b.test:2380,c=https://c.test:2380";
    private const string WithReplica = Voters + ",r=https://r.test:2380";

    [Fact]
    public async Task An_arbiter_is_scraped_but_is_no_endpoint_and_no_model_for_new_members()
    {
        string text = await SucceedAsync("init a=a.test b=b.test c=c.test --arbiter a");
        Assert.Contains("web console at https://b.test:2379", text, StringComparison.Ordinal);
        Assert.Equal(["arbiter", "member", "member"], Roles("a b c"));
        Assert.Equal(4, FileOf("a").MaxLearners);
        Assert.Contains("=https://b.test:2379,https://c.test:2379\n", ReadFiles()[$"{Root}/clients/root/client.env"]);
        Assert.Contains("a.test:2379", ReadFiles()[$"{Root}/clients/_prometheus/targets.yml"]);
        File.Delete($"{Root}/ca/endpoints");
        new ClusterFolder(Root, DateTimeOffset.UtcNow).RecoverEndpoints();
        Assert.Equal(["https://b.test:2379", "https://c.test:2379"], File.ReadAllLines($"{Root}/ca/endpoints"));

        Assert.Contains("ca/endpoints", await SucceedAsync("cert member d=d.test"));
        text = await SucceedAsync("cert member e=e.test --role arbiter");
        Assert.Contains("joins by itself", text);
        Assert.DoesNotContain("endpoint", text);
        Assert.DoesNotContain("endpoint", await SucceedAsync("cert move e=moved.test"));
        Assert.Equal(["member", "arbiter"], Roles("d e"));
    }

    [Fact]
    public async Task A_replica_is_listed_for_joining_but_not_for_a_restore_and_keeps_its_role()
    {
        await SucceedAsync("init a=a.test b=b.test c=c.test");
        Assert.Equal(2, (await RunAsync("cert", "member", "r=r.test", "--role", "witness", "--output", Root)).Code);
        string text = await SucceedAsync("cert member r=r.test --role replica");
        Assert.DoesNotMatch("member (add|promote)", text);
        Assert.Equal("abc", JoinListOf("r"));
        await SucceedAsync("cert sync");
        await SucceedAsync("cert renew");
        Assert.Equal((Voters, WithReplica), (FileOf("a").InitialCluster, FileOf("r").InitialCluster));
        Assert.Contains("r.test:2379", ReadFiles()[$"{Root}/clients/_prometheus/targets.yml"]);

        await SucceedAsync("cert member d=d.test");
        Assert.Equal(WithReplica + ",d=https://d.test:2380", FileOf("d").InitialCluster);
        Assert.Equal(("abc", "abcd"), (JoinListOf("a"), JoinListOf("d")));
        await SucceedAsync("cert sync");
        Assert.All("a d r".Split(' '), name => Assert.Equal("abcd", JoinListOf(name)));
        Assert.Equal(Voters + ",d=https://d.test:2380", FileOf("d").InitialCluster);

        await SucceedAsync("cert revoke r");
        await SucceedAsync("cert member r=other.test");
        Assert.Equal(["member", "replica"], Roles("d r"));
        await SucceedAsync("cert revoke r");
        await SucceedAsync("cert member r=other.test --role member");
        Assert.Equal(["member"], Roles("r"));
    }

    [Fact]
    public async Task The_learner_limit_is_raised_whenever_replicas_would_fill_it()
    {
        await SucceedAsync("init a=a.test b=b.test c=c.test");
        // Version 0.3.0 wrote no limit.
        foreach (string path in ReadFiles().Keys.Where(static path => path.EndsWith("etcdnet.yml")))
            File.WriteAllLines(path, File.ReadAllLines(path).Where(static line => !line.StartsWith("max-learners")));
        Assert.Matches(
            "1. max-learners is now 4, .* of a, b, c\n", await SucceedAsync("cert member r=r.test --role replica"));
        Assert.All("a b c r".Split(' '), name => Assert.Equal(4, FileOf(name).MaxLearners));
        Assert.DoesNotContain("max-learners", await SucceedAsync("cert member s=s.test --role replica"));
        Assert.DoesNotContain("max-learners", await SucceedAsync("cert member t=t.test --role replica"));
        Assert.Contains("max-learners is now 5", await SucceedAsync("cert member u=u.test --role replica"));
        Assert.All("a r u".Split(' '), name => Assert.Equal(5, FileOf(name).MaxLearners));
    }

    [Fact]
    public async Task A_folder_without_automatic_joining_keeps_the_manual_steps()
    {
        await SucceedAsync("init a=a.test b=b.test c=c.test");
        foreach (string path in ReadFiles().Keys.Where(static path => path.EndsWith("etcdnet.yml")))
            File.WriteAllLines(path, File.ReadAllLines(path).Where(static line => !line.Contains("etcdnet-join")));

        Assert.Matches("(?s)1. Register the member.*member promote", await SucceedAsync("cert member d=d.test"));
        Assert.DoesNotContain("member promote", await SucceedAsync("cert member r=r.test --role replica"));
        await SucceedAsync("cert sync", "cert move a=moved.test");

        Assert.All("a d r".Split(' '), name => Assert.False(FileOf(name).HasJoin));
    }

    [Fact]
    public async Task A_revoked_member_that_returns_lists_the_voters_that_were_added_meanwhile()
    {
        await SucceedAsync("init a=a.test b=b.test c=c.test");
        await SucceedAsync("cert revoke a", "cert member d=d.test", "cert sync");
        Assert.Equal("abc", JoinListOf("a"));

        Assert.Contains("cert sync", await SucceedAsync("cert member a=a.test"));

        Assert.Equal("bcda", JoinListOf("a"));
    }

    /// <summary>Returns the first letter of each host in a member's etcdnet-join.</summary>
    private string JoinListOf(string name) => string.Concat(FileOf(name).Text.Split('\n')
        .Single(static line => line.StartsWith("etcdnet-join:")).Split("//")[1..].Select(static url => url[0]));

    private MemberConfiguration FileOf(string name) =>
        new ClusterFolder(Root, DateTimeOffset.UtcNow).RequireConfiguration(name);

    private string[] Roles(string names) => [.. names.Split(' ').Select(name => FileOf(name).Role)];
}
