using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using EtcdNet.Testing.Requests;
using Google.Protobuf;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Entries;

/// <summary>
/// Checks with random requests that every accepted request is applied by all members, including one that replays its
/// log after a kill, and that all reach the same state. <c>ETCDNET_ENTRY_ROUNDS</c> sets the number of rounds.
/// </summary>
public sealed class EntryPropertyTests(ITestOutputHelper output)
{
    private const int RequestsPerRound = 250;
    private const string MemberAdd = "/etcdserverpb.Cluster/MemberAdd";
    private const string MemberRemove = "/etcdserverpb.Cluster/MemberRemove";
    private const string MemberUpdate = "/etcdserverpb.Cluster/MemberUpdate";
    private const string Alarm = "/etcdserverpb.Maintenance/Alarm";

    private static readonly TimeSpan _changeLimit = TimeSpan.FromSeconds(60);

    private readonly Dictionary<string, int> _accepted = [];
    private readonly Queue<string> _last = new();

    [Fact]
    public async Task What_is_accepted_is_applied_by_every_member()
    {
        int seed = TestSeed.Next();
        int rounds = Soak.Size("ETCDNET_ENTRY_ROUNDS", 3, soak: 30);
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var requests = new EdgeRequests(random);
        await using EntryCluster cluster = await EntryCluster.StartAsync("--bcrypt-cost", "4");
        try
        {
            for (int round = 0; round < rounds; round++)
            {
                for (int i = 0; i < RequestsPerRound; i++)
                    await AskAsync(cluster, random.Next(3), requests.Next());
                await TryMemberAsync(cluster, requests);
                await cluster.AgreeAsync();
                await cluster.ReplayAsync(round % 3);
            }
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException(
                $"seed {seed}: {error.Message}\nlogs: {cluster.Processes.Logs}\n"
                    + $"last accepted:\n{string.Join('\n', _last)}",
                error);
        }

        output.WriteLine($"accepted: {string.Join(", ", _accepted.OrderByDescending(static rpc => rpc.Value).Select(static rpc => $"{rpc.Key} {rpc.Value}"))}");
        Assert.InRange(_accepted.Values.Sum(), rounds * RequestsPerRound / 4, int.MaxValue);
    }

    private async Task<byte[]?> AskAsync(EntryCluster cluster, int member, (string Path, byte[] Request) asked)
    {
        GrpcReply<byte[]> reply = await cluster.AskAsync(member, asked.Path, asked.Request);
        if (cluster.FindDead() is { } dead)
            throw new InvalidOperationException($"{dead} has ended");
        if (reply.Status != GrpcStatus.OK)
            return null;
        string rpc = asked.Path[(asked.Path.LastIndexOf('/') + 1)..];
        _accepted[rpc] = _accepted.GetValueOrDefault(rpc) + 1;
        _last.Enqueue(string.Create(CultureInfo.InvariantCulture, $"{asked.Path} {asked.Request.Length} bytes {Convert.ToHexString(asked.Request.AsSpan(0, Math.Min(200, asked.Request.Length)))}"));
        if (_last.Count > 20)
            _last.Dequeue();
        if (asked.Path == Alarm)
            await DisarmAsync(cluster, AlarmResponse.Parser.ParseFrom(reply.Value));
        return reply.Value;
    }

    /// <summary>Clears the alarms, which would otherwise cause later requests to be rejected.</summary>
    private static async Task DisarmAsync(EntryCluster cluster, AlarmResponse response)
    {
        foreach (AlarmMember alarm in response.Alarms)
        {
            var disarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm };
            await cluster.AskAsync(0, Alarm, RawMessage.Of(disarm).ToArray());
        }
    }

    /// <summary>Adds a learner with an unused loopback port, updates its URL and removes it.</summary>
    private async Task TryMemberAsync(EntryCluster cluster, EdgeRequests requests)
    {
        byte[] answer = await ChangeAsync(MemberAdd, () => new MemberAddRequest { IsLearner = true, PeerURLs = { FreeUrl() } });
        ulong id = MemberAddResponse.Parser.ParseFrom(answer).Member.ID;
        await ChangeAsync(MemberUpdate, () => new MemberUpdateRequest { ID = id, PeerURLs = { FreeUrl() } });
        await ChangeAsync(MemberRemove, () => new MemberRemoveRequest { ID = id });

        // Membership changes require healthy peers, so they can fail for a moment after a kill.
        async Task<byte[]> ChangeAsync(string path, Func<IMessage> request)
        {
            byte[]? accepted = null;
            await Deadline.UntilAsync(
                async () => (accepted = await AskAsync(cluster, 0, (path, requests.Decorate(RawMessage.Of(request())).ToArray()))) is not null, _changeLimit);
            return accepted!;
        }

        static string FreeUrl() => $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
    }
}
