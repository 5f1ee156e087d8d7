using EtcdNet.Conformance.Maintenance;
using EtcdNet.Protocol;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>Migrates an etcd cluster to EtcdNet in place, one member at a time, while it accepts writes.</summary>
public sealed class RollingTakeoverTests(ITestOutputHelper output) : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Member_by_member_without_a_gap()
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace[] places = EtcdDirectory.ThreePlaces();
        ServerProcess[] members = [.. places.Select(place => Create(ServerTarget.Oracle, place))];
        try
        {
            foreach (ServerProcess member in members)
                member.Launch();
            await Task.WhenAll(members.Select(static member => member.WaitUntilReadyAsync()));
            int seed = TestSeed.Next();
            output.WriteLine($"seed {seed}");
            using var client = new EtcdClient(members[0].ClientUrl);
            await ServerContents.AddUsersAsync(client);
            await ServerContents.FillAsync(client, new Random(seed), keys: 1000, txns: 30);
            long written = 0;
            for (int i = 0; i < members.Length; i++)
            {
                await members[i].TerminateAsync();
                using var other = new EtcdClient(members[(i + 1) % members.Length].ClientUrl);
                // Retry, because the stopped member may have been the leader and an election takes time.
                await Deadline.UntilAsync(async () => (await other.PutAsync("count", $"{i}")) is { Status: GrpcStatus.OK, Answer: var put } && (written = put.Header.Revision) > 0, s_limit);
                members[i] = Create(ServerTarget.UnderTest, places[i]);
                await members[i].StartAsync();
                await Deadline.UntilAsync(async () => await AgreeAsync(members, written), s_limit);
            }
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    private ServerProcess Create(ServerTarget target, ServerPlace place) => ServerProcess.Create(target, place, _directory.At(place.Name));

    /// <summary>Returns whether all members have the same contents at a revision.</summary>
    private static async Task<bool> AgreeAsync(ServerProcess[] members, long revision)
    {
        var reports = new HashSet<string>();
        foreach (ServerProcess member in members)
        {
            using var client = new EtcdClient(member.ClientUrl);
            if ((await client.StatusAsync()).Answer.Header.Revision < revision)
                return false;
            reports.Add(await ServerContents.ReportAsync(client, revision));
        }
        Assert.Single(reports);
        return true;
    }
}
