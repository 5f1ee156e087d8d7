using EtcdNet.Core.History;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Simulation.Tests.Replicas;

namespace EtcdNet.Simulation.Tests.CarelessOperator;

/// <summary>Checks each condition for admitting member 3 while member 1 runs and all others are silent.</summary>
public sealed class AdmissionTests
{
    private static readonly Dictionary<string, Action<HistoryCard>> s_changes = new()
    {
        ["never seen"] = static _ => { },
        ["start repeated"] = static card => card.Record.Instances[3] = 29,
        ["etcd"] = static card => card.Record = new() { MemberId = 1, IsAdmitted = true },
        ["has started"] = static card => card.Members[2].HasStarted = true,
        ["began the history"] = static card => card.Record.Participants[3] = 29,
        ["not recorded"] = static card => card.Record.Instances.Clear(),
        ["other origin"] = static card => card.Record.Origin = 1,
        ["learner"] = static card => card.Members[2].IsLearner = true,
        ["quorum without it"] = static card => card.HasLeader = true,
        ["no quorum with it"] = static card => card.Members.Add(new ListedMember { Id = 4 }),
        ["voter not asked"] = static card => card.Members[1].Id = 5,
    };

    private readonly HistoryAgreement _new =
        new(new HistoryRecord { MemberId = 3, Instance = 30, Origin = 0 }, true, static _ => true, static () => 1);

    public static TheoryData<string> Cases => [.. s_changes.Keys];

    [Theory]
    [MemberData(nameof(Cases))]
    public void Only_a_needed_ID_that_is_not_known_to_have_run_is_admitted(string name)
    {
        Receive(1, name);
        Receive(2, null);
        Receive(4, null);

        Assert.False(IsAdmittedAt(0) || IsAdmittedAt(9));
        Assert.Equal(name is "never seen" or "start repeated" or "etcd", IsAdmittedAt(10));
        Assert.Equal(_new.Record.IsAdmitted, _new.WasAdmittedUnconfirmed);
    }

    [Fact]
    public void An_objection_holds_after_its_peer_has_failed()
    {
        Receive(2, "has started");
        Receive(2, null);
        Receive(1, "start repeated");

        Assert.False(IsAdmittedAt(0) || IsAdmittedAt(100));
    }

    [Fact]
    public void A_peer_that_is_starting_restarts_the_wait()
    {
        Receive(1, "never seen");
        Receive(2, null);
        Assert.False(IsAdmittedAt(0));

        _new.NoteStartingPeer();

        Assert.False(IsAdmittedAt(10));
        Assert.True(IsAdmittedAt(20));
    }

    private void Receive(ulong peer, string? change)
    {
        HistoryCard card = HistoryCards.Of(
            new() { MemberId = peer, Instance = 1, IsAdmitted = true, HistoryId = 7, Instances = { [3] = 30 } },
            Data.Of([], 3, haveStarted: false).Publish(1).Members, 5);
        s_changes[change ?? "never seen"](card);
        _new.Receive(peer, change is null ? null : card, HistoryCards.Of(_new.Record, [], 0));
    }

    private bool IsAdmittedAt(int second)
    {
        _new.Advance([], [], isCurrent: false, TimeSpan.FromSeconds(second));
        return _new.Record.IsAdmitted;
    }
}
