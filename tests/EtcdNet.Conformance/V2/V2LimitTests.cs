using EtcdNet.Testing.Processes;
using static EtcdNet.Conformance.V2.V2AuthScenario;

namespace EtcdNet.Conformance.V2;

/// <summary>Tests the policy file's client limits on the v2 API.</summary>
public sealed class V2LimitTests : IDisposable
{
    // Uses a rate of 1,000 bytes per second for several minutes.
    private static readonly string s_large = "value=" + new string('v', 500_000);
    private readonly TempDirectory _directory = new();

    private string PolicyFile => _directory.At("policy.yml");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_user_over_its_limit_can_only_refresh_and_delete()
    {
        await using ServerProcess server =
            await StartWithPolicyAsync("clients: {'v2:ann': {bytes-per-second: 1000}, root: {bytes-per-second: 1}}");
        using var v2 = new V2Connection(server);
        await RestrictAsync(v2);
        await PutLargeAsync(v2, Root);
        // The entry of the v3 user with the same name does not apply.
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/small?value=1");
        await ExpectAsync(v2, 200, Ann, "GET /v2/keys/app/large");

        V2Reply rejected = await v2.SendAsync(Call(Ann, "PUT /v2/keys/app/new?value=1"));
        Assert.Equal(
            (429, "etcdnet: limit exceeded: bytes-per-second is 1000 for client \"v2:ann\""),
            (rejected.Status, (string?)rejected.Json["message"]));
        await ExpectAsync(v2, 429, Ann, "PUT /v2/keys/app/new?refresh=true&ttl=600&prevExist=false");
        await ExpectAsync(v2, 429, Ann, "POST /v2/keys/app/new?refresh=true&ttl=600");
        await ExpectAsync(v2, 404, Ann, "PUT /v2/keys/app/new?refresh=true&ttl=600");
        await ExpectAsync(v2, 404, Root, "GET /v2/keys/app/new");
        await ExpectAsync(v2, 429, Ann, "DELETE /v2/keys/forbidden");
        await ExpectAsync(v2, 401, "ann:wrong", "GET /v2/keys/app/small");
        await ExpectAsync(v2, 200, Ann, "PUT /v2/keys/app/small?refresh=true&ttl=600&prevExist=true");
        await ExpectAsync(v2, 200, Ann, "DELETE /v2/keys/app/small?prevValue=1");

        // These requests return the value, so they must not serve as unlimited reads.
        await ExpectAsync(v2, 200, Ann, "PUT /v2/keys/app/large?refresh=true&ttl=600");
        await ExpectAsync(v2, 429, Ann, "PUT /v2/keys/app/large?refresh=true&ttl=600");
        await ExpectAsync(v2, 412, Ann, "DELETE /v2/keys/app/large?prevValue=wrong");
        await ExpectAsync(v2, 429, Ann, "DELETE /v2/keys/app/large?prevValue=wrong");
        await ExpectAsync(v2, 200, Ann, "DELETE /v2/keys/app/large");
        await ExpectAsync(v2, 404, Ann, "DELETE /v2/keys/app/large");
    }

    [Fact]
    public async Task Anonymous_clients_have_one_budget_for_keys_administration_and_v3()
    {
        await using ServerProcess server = await StartWithPolicyAsync("anonymous: {bytes-per-second: 1000}");
        using var v2 = new V2Connection(server);
        await PutLargeAsync(v2, credentials: null);

        await ExpectAsync(v2, 429, Ann, "GET /v2/keys/");
        await ExpectAsync(v2, 429, null, """PUT /v2/auth/roles/app {"role":"app"}""");
        await ExpectAsync(v2, 429, null, "DELETE /v2/members/1");
        await ExpectAsync(v2, 429, null, """POST /v3/kv/put {"key":"YQ=="}""");
        foreach (string path in (string[])["/v2/members", "/v2/stats/self", "/v2/auth/enable", "/health"])
            await ExpectAsync(v2, 200, null, $"GET {path}");
    }

    [Fact]
    public async Task A_waiting_read_counts_as_a_watch_until_it_ends()
    {
        await using ServerProcess server = await StartWithPolicyAsync("anonymous: {watches: 1}");
        using var v2 = new V2Connection(server);
        const string Wait = "GET /v2/keys/k?wait=true";
        using (HttpResponseMessage first = await v2.OpenAsync(Call(null, Wait)))
        {
            Assert.True(first.IsSuccessStatusCode);
            await ExpectAsync(v2, 429, null, Wait);
            await ExpectAsync(v2, 404, null, "GET /v2/keys/k");
        }

        await Deadline.UntilAsync(
            async () =>
            {
                using HttpResponseMessage next = await v2.OpenAsync(Call(null, Wait));
                return next.IsSuccessStatusCode;
            },
            V2Connection.Limit);
    }

    [Fact]
    public async Task A_stream_pauses_while_its_client_is_over_the_byte_rate()
    {
        await using ServerProcess server = await StartWithPolicyAsync("clients: {'v2:ann': {bytes-per-second: 1000}}");
        using var v2 = new V2Connection(server);
        await RestrictAsync(v2);
        using HttpResponseMessage stream =
            await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/?wait=true&stream=true&recursive=true"));
        await PutLargeAsync(v2, Root);
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/last?value=1");
        using var events = new StreamReader(await stream.Content.ReadAsStreamAsync());
        Assert.Contains("/app/large", await events.ReadLineAsync().WaitAsync(V2Connection.Limit));
        await ExpectAsync(v2, 429, Ann, "GET /v2/keys/app/last");

        // The second event must wait for the reload, after which reads succeed too.
        await File.WriteAllTextAsync(PolicyFile, "{}");
        Assert.Contains("/app/last", await events.ReadLineAsync().WaitAsync(V2Connection.Limit));
        await ExpectAsync(v2, 200, Ann, "GET /v2/keys/app/last");
    }

    private static async Task PutLargeAsync(V2Connection v2, string? credentials)
    {
        var put = new V2Call("PUT", "/v2/keys/app/large", s_large) { Credentials = credentials };
        Assert.Equal(201, (await v2.SendAsync(put)).Status);
    }

    private async Task<ServerProcess> StartWithPolicyAsync(string policy)
    {
        await File.WriteAllTextAsync(PolicyFile, policy);
        return await StartAsync("--etcdnet-policy-file", PolicyFile);
    }
}
