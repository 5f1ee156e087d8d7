using System.Text.Json;
using EtcdNet.Cli.Migration;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>
/// Tests the blockers and the order of a plan. A member is described by its etcd version, by "net" and its storage
/// version for EtcdNet, or as "down".
/// </summary>
public sealed class MigrationPlanTests
{
    [Theory]
    [InlineData("3.5.30 3.5.30 net3.5.0", "etcdnet", null, false, "")]
    [InlineData("3.4.23 3.4.23 3.4.23", "etcdnet", null, false, "version")]
    [InlineData("3.8.0 3.8.0 3.8.0", "etcdnet", null, false, "version")]
    [InlineData("3.5.30 3.6.14 3.6.14", "etcdnet", null, false, "version-skew")]
    [InlineData("3.5.30 3.5.30 down", "etcdnet", null, false, "health")]
    [InlineData("3.5.30", "etcdnet", null, false, "quorum")]
    [InlineData("3.5.30 3.5.30", "etcdnet", null, false, "quorum")]
    [InlineData("net3.6.0", "etcdnet", null, false, "")]
    [InlineData("3.5.30 3.5.30 3.5.30", "etcdnet", null, true, "v2")]
    [InlineData("net3.6.0 net3.6.0 net3.6.0", "etcd", null, false, "")]
    [InlineData("net3.6.0 net3.6.0 net3.6.0", "etcd", "3.4", false, "version")]
    [InlineData("net3.5.0 net3.5.0 net3.6.0", "etcd", "3.5", false, "downgrade")]
    [InlineData("net3.5.0 net3.5.0 3.5.30", "etcd", null, true, "")]
    [InlineData("net3.5.0 net3.5.0 net3.5.0", "etcd", "3.7", false, "version-skew")]
    [InlineData("net3.6.0 net3.6.0 net3.6.0", "etcd", "3.6", true, "v2")]
    public void Blockers_are_found(string members, string target, string? release, bool hasV2Data, string expected)
    {
        var goal = new MigrationGoal(target) { EtcdRelease = release is null ? null : new Version(release) };
        var plan = new MigrationPlan(Report(members), goal, hasV2Data);
        Assert.Equal(expected, string.Join(' ', plan.Blockers.Select(static blocker => blocker.Check).Distinct()));
    }

    [Fact]
    public void Alarms_and_lagging_members_are_blockers()
    {
        ClusterReport report = Report("3.5.30 3.5.30 3.5.30") with
        {
            Alarms = [new AlarmMember { MemberID = 2, Alarm = AlarmType.Nospace }],
        };
        report.Members[2].Status!.RaftAppliedIndex = 1;
        var plan = new MigrationPlan(report, new MigrationGoal("etcdnet"), hasV2Data: false);
        Assert.Equal("health alarms", string.Join(' ', plan.Blockers.Select(static blocker => blocker.Check)));
    }

    [Fact]
    public void Learners_come_first_and_the_leader_last()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 200; round++)
        {
            string[] programs =
                [.. Enumerable.Range(0, random.Next(1, 8)).Select(_ => random.Next(3) == 0 ? "net3.5.0" : "3.5.30")];
            ClusterReport report = Report(string.Join(' ', programs));
            foreach (MemberReport member in report.Members.Skip(1))
                member.Member.IsLearner = random.Next(3) == 0;
            var plan = new MigrationPlan(report, new MigrationGoal("etcdnet"), hasV2Data: false);
            Assert.Equal(programs.Count(static program => program == "3.5.30"), plan.Order.Count);
            Assert.DoesNotContain(plan.Order.SkipWhile(static m => m.Member.IsLearner), static m => m.Member.IsLearner);
            Assert.DoesNotContain(plan.Order.SkipLast(1), static member => member.Member.ID == 1);
        }
    }

    [Fact]
    public void Both_formats_show_the_commands()
    {
        ClusterReport report = Report("net3.7.0 net3.7.0 net3.7.0") with { ConnectionFlags = ["--user", "root"] };
        var plan = new MigrationPlan(report, new MigrationGoal("etcd") { EtcdRelease = new Version(3, 5) }, false);
        var printer = new PlanPrinter(report, plan, "migrate run --to etcd");
        using StringWriter table = new(), text = new();
        printer.WriteTable(new TerminalStream(table));
        printer.WriteJson(new TerminalStream(text));
        const string Last = "etcdnet migrate run --to etcd --endpoints http://127.0.0.1:1 --user root";
        Assert.EndsWith($"3. On the host of m1:\n   {Last}\n", table.ToString(), StringComparison.Ordinal);
        Assert.Contains("etcdnet downgrade enable 3.6", table.ToString(), StringComparison.Ordinal);
        using var json = JsonDocument.Parse(text.ToString());
        Assert.Equal(Last, json.RootElement.GetProperty("steps")[2].GetProperty("command").GetString());
        Assert.Equal("downgrade", json.RootElement.GetProperty("blockers")[0].GetProperty("check").GetString());
    }

    [Fact]
    public void The_command_of_a_learner_also_names_a_voter()
    {
        ClusterReport report = Report("3.5.30 3.5.30 3.5.30 3.5.30");
        report.Members[3].Member.IsLearner = true;
        var plan = new MigrationPlan(report, new MigrationGoal("etcdnet"), hasV2Data: false);
        using var table = new StringWriter();
        new PlanPrinter(report, plan, "migrate run").WriteTable(new TerminalStream(table));
        Assert.Contains(
            "--endpoints http://127.0.0.1:4,http://127.0.0.1:1", table.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_remaining_learner_does_not_need_three_voters()
    {
        ClusterReport report = Report("net3.5.0 3.5.30");
        report.Members[1].Member.IsLearner = true;
        Assert.Empty(new MigrationPlan(report, new MigrationGoal("etcdnet"), hasV2Data: false).Blockers);
    }

    [Fact]
    public void An_arbiter_is_said_to_lose_its_role()
    {
        MetricSet role = MetricSet.Parse($"{MetricNames.Role}{{role=\"arbiter\"}} 1\n");
        ClusterReport report = Report("net3.5.0 net3.5.0");
        report = report with { Members = [.. report.Members, Describe(3, "net3.5.0") with { Metrics = role }] };
        var plan = new MigrationPlan(report, new MigrationGoal("etcd") { EtcdRelease = new Version(3, 5) }, false);
        Assert.StartsWith("m3 is an arbiter and loses", Assert.Single(plan.Warnings).Message, StringComparison.Ordinal);
    }

    private static ClusterReport Report(string members) => new(
        default, 7, [.. members.Split(' ').Select(static (text, i) => Describe((ulong)i + 1, text))],
        new FlagMentions());

    private static MemberReport Describe(ulong id, string text)
    {
        bool isOurs = text.StartsWith("net", StringComparison.Ordinal);
        return new MemberReport(new Member { ID = id, Name = $"m{id}" })
        {
            Endpoint = $"http://127.0.0.1:{id}",
            EtcdNetVersion = isOurs ? "0.1.0" : null,
            Status = text == "down" ? null : new StatusResponse
            {
                Version = isOurs ? "3.6.14" : text,
                StorageVersion = isOurs ? text[3..] : "",
                Leader = 1,
                RaftIndex = 50_000,
                RaftAppliedIndex = 50_000,
            },
        };
    }
}
