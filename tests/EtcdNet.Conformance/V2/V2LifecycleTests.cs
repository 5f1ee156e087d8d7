using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Tests the v2 API across restarts and without its flag.</summary>
public sealed class V2LifecycleTests
{
    private const string Tree = "/v2/keys/app?recursive=true&sorted=true";

    [Fact]
    public async Task Without_the_flag_requests_get_404_and_one_hint_is_logged()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--unsafe-no-fsync");
        using var v2 = new V2Connection(server);
        V2Call[] calls = [new("GET", "/v2/keys/a"), new("PUT", "/v2/keys/a", "value=1"), new("GET", "/v2/members")];
        foreach (var call in calls)
        {
            var reply = await v2.SendAsync(call);
            Assert.Equal((404, "404 page not found\n"), (reply.Status, reply.Body));
        }

        // The log is complete only after the process has exited.
        await server.TerminateAsync();
        Assert.Single(server.Log.Split('\n'), line => line.Contains("--enable-v2", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Keys_indexes_and_history_survive_a_shutdown_and_a_kill()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--enable-v2");
        List<V2Reply> writes = [];
        // The last round recovers from the checkpoint of the shutdown and the log that follows it.
        foreach (var (round, kill) in new[] { (1, true), (2, false), (3, true) })
        {
            var before = await WriteAsync(server, round, writes);
            if (kill)
                await server.KillAsync();
            else
                await server.TerminateAsync();
            await server.StartAsync();

            using var v2 = new V2Connection(server);
            var after = await v2.GetAsync($"{Tree}&quorum=true");
            Assert.Equal(Content(before), Content(after));
            // As in etcd, a member advances the index when it publishes its attributes at startup.
            Assert.InRange(after.Index, before.Index, before.Index + 2);
            Assert.Equal($"{round}", (string?)(await v2.GetAsync("/v2/keys/app/_hidden")).Json["node"]!["value"]);
            foreach (var write in writes)
            {
                var replayed = await v2.GetAsync($"/v2/keys/app?wait=true&recursive=true&waitIndex={write.Index}");
                Assert.Equal(Content(write), Content(replayed));
            }
        }
    }

    /// <summary>Appends the responses to a series of writes to a list and returns the resulting tree.</summary>
    private static async Task<V2Reply> WriteAsync(ServerProcess server, int round, List<V2Reply> writes)
    {
        using var v2 = new V2Connection(server);
        await v2.WaitForClusterVersionAsync();
        V2Call[] calls =
        [
            new("PUT", "/v2/keys/app/_hidden", $"value={round}"),
            new("PUT", $"/v2/keys/app/{round}/key", "value=old"),
            new("PUT", $"/v2/keys/app/{round}/key", "value=%C3%A9%22&prevValue=old"),
            new("PUT", $"/v2/keys/app/{round}/expiring", $"value=1&ttl={V2Normalizer.TtlUnit}"),
            new("PUT", $"/v2/keys/app/{round}/empty", "dir=true"),
            new("POST", "/v2/keys/app/queue", $"value={round}"),
            new("PUT", $"/v2/keys/app/{round}/deleted", "value=1"),
            new("DELETE", $"/v2/keys/app/{round}/deleted"),
        ];
        foreach (var call in calls)
        {
            var reply = await v2.SendAsync(call);
            Assert.InRange(reply.Status, 200, 201);
            Assert.All(writes, earlier => Assert.True(earlier.Index < reply.Index, "an index was reused"));
            writes.Add(reply);
        }

        return await v2.GetAsync(Tree);
    }

    private static string Content(V2Reply reply) => V2Normalizer.FormatBody(reply, isSorted: true);
}
