using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Membership;

/// <summary>
/// Tests which membership changes could lose the quorum. S is a started voter, U an unstarted voter and L a started
/// learner. Lower case means disconnected.
/// </summary>
public sealed class ReconfigurationCheckTests
{
    [Theory]
    [InlineData("S", false, null)] // the way out of a backup
    [InlineData("SU", false, "started")]
    [InlineData("SS", false, null)]
    [InlineData("SSU", false, "started")]
    [InlineData("SSS", false, null)]
    [InlineData("SSs", false, "health")]
    [InlineData("SSSs", false, null)] // three of the five that there will be
    [InlineData("SSss", false, "health")]
    [InlineData("SSSSs", false, null)] // four of six
    [InlineData("SSSss", false, "health")]
    [InlineData("SSSL", false, null)]
    [InlineData("SSSl", false, null)] // learners do not count
    [InlineData("S", true, null)]
    [InlineData("SU", true, "health")]
    [InlineData("SSs", true, "health")] // a learner counts as well: it may be promoted
    [InlineData("SSSs", true, null)]
    [InlineData("SSSss", true, "health")]
    [InlineData("SS", true, null)]
    [InlineData("Ss", true, "health")]
    public void Adding(string cluster, bool asLearner, string? refusal) => Expect(refusal, Check(cluster), check => check.ThrowUnlessAddable(asLearner));

    [Theory]
    [InlineData("S", 1, "started")] // the last one
    [InlineData("SS", 2, null)]
    [InlineData("SU", 1, "started")]
    [InlineData("SU", 2, null)]
    [InlineData("SSS", 3, null)]
    [InlineData("SSs", 3, null)] // it is down already
    [InlineData("SSs", 2, "health")]
    [InlineData("SSs", 1, "health")]
    [InlineData("SSSSs", 4, null)]
    [InlineData("SSsl", 4, null)]
    [InlineData("SSS", 9, "unknown")]
    public void Removing(string cluster, int number, string? refusal) =>
        Expect(refusal, Check(cluster), check => check.ThrowUnlessRemovable((ulong)number));

    [Theory]
    [InlineData("SL", 2, null)]
    [InlineData("SUL", 3, null)]
    [InlineData("SUUL", 4, "started")]
    public void Promoting(string cluster, int number, string? refusal) =>
        Expect(refusal, Check(cluster), check => check.ThrowUnlessPromotable((ulong)number));

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(1)]
    public void A_member_is_healthy_after_five_seconds_however_the_clock_is_set(int hours)
    {
        var time = new ManualTimeProvider();
        var connections = new FakeConnections { [2] = time.GetTimestamp() };
        var check = new ReconfigurationCheck(1, Members("SS"), () => connections, time);
        time.DateOffset = TimeSpan.FromHours(hours);
        Expect("health", check, static check => check.ThrowUnlessAddable(asLearner: false));
        time.Advance(TimeSpan.FromSeconds(4.9));
        Expect("health", check, static check => check.ThrowUnlessAddable(asLearner: false));
        time.Advance(TimeSpan.FromSeconds(0.1));
        check.ThrowUnlessAddable(asLearner: false);
    }

    private static void Expect(string? refusal, ReconfigurationCheck check, Action<ReconfigurationCheck> change)
    {
        string? text = refusal switch
        {
            null => null,
            "started" => EtcdError.MemberNotEnoughStarted.Message,
            "health" => EtcdError.Unhealthy.Message,
            _ => EtcdError.MemberNotFound.Message,
        };
        Assert.Equal(text, Record.Exception(() => change(check))?.Message);
    }

    private static ReconfigurationCheck Check(string cluster)
    {
        var time = new ManualTimeProvider();
        var connections = new FakeConnections();
        for (int i = 1; i < cluster.Length; i++)
        {
            if (cluster[i] is 'S' or 'L')
                connections[(ulong)i + 1] = time.GetTimestamp();
        }
        time.Advance(TimeSpan.FromMinutes(1));
        return new ReconfigurationCheck(1, Members(cluster), () => connections, time);
    }

    private static MembershipStore Members(string cluster)
    {
        var members = new MembershipStore();
        members.Restore(cluster.Select(static (kind, i) => new Member { Id = (ulong)i + 1, Name = kind == 'U' ? "" : $"m{i}", IsLearner = kind is 'L' or 'l' }), []);
        return members;
    }
}

/// <summary>A fake peer client with configurable connection times and peer responses.</summary>
internal sealed class FakeConnections : SilentClient
{
    private readonly Dictionary<ulong, long> _since = [];

    public long this[ulong member]
    {
        set => _since[member] = value;
    }

    public Dictionary<ulong, string> Versions { get; } = [];

    public Func<ulong, long, ValueTask<MemberHash?>> Hashes { get; set; } = static (_, _) => new((MemberHash?)null);

    public override long? ActiveSince(ulong member) => _since.TryGetValue(member, out long since) ? since : null;

    public override ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation) => new(Versions.GetValueOrDefault(member));

    public override ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation) => Hashes(member, revision);
}
