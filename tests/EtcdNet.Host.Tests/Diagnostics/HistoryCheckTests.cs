using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class HistoryCheckTests(ITestOutputHelper output)
{
    [Fact]
    public void Different_cluster_IDs_are_an_error()
    {
        MemberReport foreign = Up(2, "", static status => status.Header.ClusterId = 8);
        MemberReport own = Up(1, "", static status => status.Header.ClusterId = 7);
        DoctorFinding finding = AssertError(Of(own) with { OtherResponders = [foreign] }, "7 on m1; 8 on m2");
        Assert.Equal(
            "etcdnet snapshot save copy-1.db --consistency=s --endpoints https://m1:2379 && "
            + "etcdnet snapshot save copy-2.db --consistency=s --endpoints https://m2:2379", finding.Command);
    }

    [Fact]
    public void The_gauges_of_the_members_are_reported()
    {
        static MemberReport In(int number, string id) => Up(number, $"{MetricNames.History}{{id=\"{id}\"}} 1");
        Assert.Empty(Doctor.Disagreements(Of(In(1, "aa"), In(2, "aa"), Up(3))));
        Assert.Empty(Doctor.Disagreements(Of(Up(1, $"{MetricNames.HistoryConflicts} 0\n{MetricNames.Diverged} 0"))));
        AssertError(Of(In(1, "aa"), In(2, "bb"), Up(3)), "different histories: aa on m1; bb on m2.");
        AssertError(Of(In(1, "aa")) with { OtherResponders = [In(1, "bb")] }, "different histories");
        AssertError(Of(Up(1, $"{MetricNames.HistoryConflicts} 2")), "m1 sees 2 peers");
        AssertError(Of(Up(1), Up(2, $"{MetricNames.Diverged} 1") with { Status = null }), "m2 has stopped serving");
    }

    [Fact]
    public void Two_processes_with_one_ID_are_an_error_but_two_URLs_and_a_restart_are_not()
    {
        static MemberReport Started(int time) => Up(1, $"{MetricNames.StartTime} {time}");
        static ClusterReport With(MemberReport one, MemberReport other) => Of(one) with { OtherResponders = [other] };
        AssertError(With(Steady(Started(5)), Steady(Started(6))), "different processes");
        Assert.False(HistoryChecks.NeedsRecheck(With(Started(5), Started(5))));
        MemberReport restarted = Started(5) with { Recheck = new Recheck(100, Started(6)) };
        Assert.Empty(Doctor.Disagreements(With(restarted, Steady(Started(6)))));
    }

    [Fact]
    public void Different_leaders_and_member_lists_are_an_error_if_both_sides_have_a_quorum()
    {
        MemberReport leader = Up(2, "", static status => status.Leader = 0xa2);
        AssertError(Of(Steady(Up(1)), Steady(leader)), "m2 has the leader a2");
        Assert.Empty(Doctor.Disagreements(Of(Steady(Up(1), reads: false), Steady(leader))));
        MemberReport one = Up(1) with { MemberList = ListOf(2) }, other = Up(2) with { MemberList = ListOf(3) };
        AssertError(Of(Steady(one), Steady(other)), "different member lists");
        Assert.Empty(Doctor.Disagreements(Of(Steady(one, reads: false), Steady(other))));
    }

    [Fact]
    public void Diverged_revisions_are_found_without_a_quorum_and_under_load()
    {
        MemberReport bumped = Up(1, "", static status => status.Header.Revision = 1100);
        AssertError(Of(Steady(bumped, reads: false), Steady(Up(2), reads: false)), "at applied index 200, m1 is at");
        MemberReport later = Up(2, "", static status => (status.Header.Revision, status.RaftIndex) = (150, 250));
        AssertError(Of(bumped, Up(2) with { Recheck = new Recheck(140, later) }), "on m2 returned revision 140");
        Assert.Equal("skipped", Of(bumped, Up(2)).Check("divergence").Severity);
    }

    /// <summary>
    /// Samples one random history with writes, elections and membership changes. Members lag or stall, reads fail, and
    /// the fields of a status are read at different times.
    /// </summary>
    [Fact]
    public void One_history_never_causes_an_error()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 3000; round++)
        {
            List<State> log = [new State(1, 1, 0xa1, 3)];
            for (int length = random.Next(8); length > 0; length--)
            {
                log.Add(random.Next(4) switch
                {
                    0 => log[^1] with { Term = log[^1].Term + 1, Leader = 0xa1 + (ulong)random.Next(3) },
                    1 => log[^1] with { Members = log[^1].Members + 1 },
                    _ => log[^1] with { Revision = log[^1].Revision + 1 },
                });
            }
            Replica[] replicas = [.. Enumerable.Range(1, 3).Select(number => new Replica(number, log, random))];
            MemberReport[] first = Array.ConvertAll(replicas, static replica => replica.Observe());
            int committed = replicas.Max(static replica => replica.Commit);
            ClusterReport report = Of([.. replicas.Zip(first, (replica, seen) => seen with
            {
                Recheck = new Recheck(random.Next(3) == 0 ? null : replica.Read(committed), replica.Observe()),
            })]);
            Assert.All(HistoryChecks.History(report).Concat(HistoryChecks.Divergence(report)),
                static finding => Assert.True(finding.Severity != "error", finding.Measured));
        }
    }

    private static DoctorFinding AssertError(ClusterReport report, string text)
    {
        DoctorFinding finding = Assert.Single(Doctor.Disagreements(report));
        Assert.Contains(text, finding.Measured, StringComparison.Ordinal);
        return finding;
    }

    private static MemberReport Steady(MemberReport member, bool reads = true) =>
        member with { Recheck = new Recheck(reads ? member.Status!.Header.Revision : null, member) };

    private static MemberListResponse ListOf(int count) =>
        new() { Members = { Enumerable.Range(1, count).Select(static number => Down(number).Member) } };

    private sealed record State(long Revision, ulong Term, ulong Leader, int Members);

    /// <summary>A member that commits, applies and publishes its applied index in separate steps.</summary>
    private sealed class Replica(int number, List<State> log, Random random)
    {
        private int _stored;
        private int _applied;

        public int Commit { get; private set; }

        public long Read(int index)
        {
            _applied = Math.Max(_applied, index);
            _stored = Math.Max(_stored, _applied);
            Commit = Math.Max(Commit, _stored);
            return log[_stored].Revision;
        }

        // As in etcd, the term is that of the last applied entry, but the leader is current.
        public MemberReport Observe() => Up(number, "", status =>
        {
            Action[] fields =
            [
                () => status.Header.Revision = log[_stored].Revision,
                () => (status.Leader, status.RaftTerm) = (log[Commit].Leader, log[_applied].Term),
                () => status.RaftIndex = (ulong)Commit + 1,
                () => status.RaftAppliedIndex = (ulong)_applied + 1,
            ];
            random.Shuffle(fields);
            foreach (Action read in fields)
            {
                if (random.Next(4) == 0)
                    Advance();
                read();
            }
        }) with
        { MemberList = ListOf(log[_stored].Members) };

        private void Advance()
        {
            Commit = random.Next(Commit, log.Count);
            _stored = random.Next(_stored, Commit + 1);
            _applied = random.Next(_applied, _stored + 1);
        }
    }
}
