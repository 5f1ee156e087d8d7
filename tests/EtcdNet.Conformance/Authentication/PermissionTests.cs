using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Permissions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Authentication;

/// <summary>Checks the server's permission rules with random users, roles, ranges and requests.</summary>
public sealed class PermissionTests(ITestOutputHelper output)
{
    /// <summary>The cases that etcd 3.5.30 authorizes differently.</summary>
    private static readonly (string Why, Func<PermissionDifference, bool> Is)[] _known =
    [
        ("3.5 shows the status to administrators only, 3.6 to every user", static one => one is { Request: StatusRequest, IsAllowed: true }),
        ("3.5.30 takes the open end of a watch for one key when it asks for the permission (GHSA-xg4h-6gfc-h4m8)",
            static one => one is { Request: WatchCreateRequest { RangeEnd.Span: [0] }, IsAllowed: false }),
    ];

    [Fact]
    public async Task Everybody_may_do_what_the_rules_say_and_nothing_else()
    {
        int seed = TestSeed.Next();
        int count = Soak.Size("ETCDNET_PERMISSION_CHECKS", 1_000, soak: 20_000);
        await using var server = await ServerProcess.StartAsync(null, null, "--bcrypt-cost", "4");
        output.WriteLine($"seed {seed}, {server.Target.Name}");
        using var asked = new ServerUnderQuestion(server);
        var session = new PermissionSession(asked, new Random(seed), server.PeerUrl);
        await session.BeginAsync();
        IReadOnlyList<PermissionDifference> differences = await session.RunAsync(count);
        if (!server.Target.IsEtcdNet)
        {
            foreach (var (why, known) in _known)
            {
                output.WriteLine($"{differences.Count(known),7} {why}");
                differences = [.. differences.Where(one => !known(one))];
            }
        }

        foreach ((string outcome, int times) in session.Outcomes.OrderBy(static one => one.Key, StringComparer.Ordinal))
            output.WriteLine($"{times,7} {outcome}");
        Assert.True(differences.Count == 0, $"seed {seed}, {differences.Count} differences:\n{string.Join('\n', differences.Take(20).Select(static one => one.Text))}");
    }
}
