using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Tests expiry, limits and the endpoints other than /v2/keys. Response formats are etcd 3.5's.</summary>
public sealed class V2EndpointTests(V2ServerFixture fixture) : IClassFixture<V2ServerFixture>
{
    private const string JsonType = "application/json";

    [Fact]
    public async Task Keys_and_directories_expire_unless_their_ttl_is_removed()
    {
        using var v2 = new V2Connection(fixture.Server);
        var kept = await v2.PutAsync("/v2/keys/ttl/kept", "value=k&ttl=2");
        Assert.Equal(200, (await v2.PutAsync("/v2/keys/ttl/kept", "value=k&ttl=&prevExist=true")).Status);
        await v2.PutAsync("/v2/keys/ttl/dir", "dir=true&ttl=2");
        await v2.PutAsync("/v2/keys/ttl/dir/child", "value=c");
        var last = (await v2.PutAsync("/v2/keys/ttl/key", "value=v&ttl=2")).Index;
        Assert.InRange((int)kept.Json["node"]!["ttl"]!, 1, 2);

        var directory = (await v2.GetAsync($"/v2/keys/ttl/dir/child?wait=true&waitIndex={last + 1}")).Json;
        var key = (await v2.GetAsync($"/v2/keys/ttl/key?wait=true&waitIndex={last + 1}")).Json;

        Assert.Equal("expire", (string?)directory["action"]);
        Assert.Equal("/ttl/dir", (string?)directory["node"]!["key"]);
        Assert.True((bool?)directory["node"]!["dir"]);
        Assert.Equal("expire", (string?)key["action"]);
        Assert.Equal("v", (string?)key["prevNode"]!["value"]);
        Assert.Equal(last + 2, (long)key["node"]!["modifiedIndex"]!);
        var remaining = (await v2.GetAsync("/v2/keys/ttl?recursive=true")).Json["node"]!["nodes"]!.AsArray();
        Assert.Equal("/ttl/kept", (string?)Assert.Single(remaining)!["key"]);
    }

    [Fact]
    public async Task A_ttl_that_overflows_does_not_stop_the_expiry_of_other_keys()
    {
        using var v2 = new V2Connection(fixture.Server);
        await v2.PutAsync("/v2/keys/overflow/key", "value=1");
        Assert.Equal(200, (await v2.PutAsync("/v2/keys/overflow/key", "value=2&prevExist=true&ttl=9999999999")).Status);
        var last = (await v2.PutAsync("/v2/keys/overflow/lock", "value=1&ttl=1")).Index;

        var change = (await v2.GetAsync($"/v2/keys/overflow/lock?wait=true&waitIndex={last + 1}")).Json;

        Assert.Equal("expire", (string?)change["action"]);
        Assert.Equal(404, (await v2.GetAsync("/v2/keys/overflow/key")).Status);
    }

    [Fact]
    public async Task Members_and_machines_describe_the_cluster()
    {
        var server = fixture.Server;
        using var v2 = new V2Connection(server);
        var members = await v2.GetAsync("/v2/members");
        var id = (string?)members.Json["members"]![0]!["id"];
        var member = $$"""{"id":"{{id}}","name":"default","peerURLs":["{{server.PeerUrl}}"],"""
            + $"\"clientURLs\":[\"http://{server.Endpoint}\"]}}";

        Assert.Matches("^[0-9a-f]{1,16}$", id);
        Assert.Equal($"{{\"members\":[{member}]}}\n", members.Body);
        Assert.Equal(JsonType, members.Header("Content-Type"));
        Assert.NotNull(members.Header("X-Etcd-Cluster-Id"));
        Assert.Equal($"{member}\n", (await v2.GetAsync("/v2/members/leader")).Body);
        Assert.Equal($"http://{server.Endpoint}", (await v2.GetAsync("/v2/machines")).Body);
    }

    [Theory]
    [InlineData("GET", "/v2/members/other", null, JsonType, 404)]
    [InlineData("DELETE", "/v2/members", null, JsonType, 405)]
    [InlineData("DELETE", "/v2/members/zz", null, JsonType, 404)]
    [InlineData("DELETE", "/v2/members/1", null, JsonType, 404)]
    [InlineData("POST", "/v2/members", "{}", "text/plain", 415)]
    [InlineData("POST", "/v2/members", "{", JsonType, 400)]
    [InlineData("POST", "/v2/members", "{\"peerURLs\":[]}", JsonType, 400)]
    [InlineData("PATCH", "/v2/members", null, JsonType, 405)]
    [InlineData("POST", "/v2/machines", null, JsonType, 405)]
    [InlineData("POST", "/v2/stats/self", null, JsonType, 405)]
    [InlineData("GET", "/v2/stats/other", null, JsonType, 404)]
    public async Task Invalid_requests_are_rejected(string method, string path, string? body, string type, int status)
    {
        using var v2 = new V2Connection(fixture.Server);
        Assert.Equal(status, (await v2.SendAsync(new V2Call(method, path, body, type))).Status);
    }

    [Fact]
    public async Task A_member_can_be_added_but_not_with_a_peer_url_that_is_in_use()
    {
        // The new member never starts, so this cluster loses its quorum and cannot be shared.
        await using var server = await V2Connection.StartServerAsync(ServerTarget.EtcdNet);
        using var v2 = new V2Connection(server);
        var url = ServerPlace.OnLoopback("added").PeerUrl;

        Assert.Equal(409, (await v2.SendAsync(AddMember(server.PeerUrl))).Status);
        var added = await v2.SendAsync(AddMember(url));

        Assert.Equal(201, added.Status);
        Assert.Equal(url, (string?)added.Json["peerURLs"]![0]);
        var members = (await v2.GetAsync("/v2/members")).Json["members"]!.AsArray();
        Assert.Equal(2, members.Count);
        Assert.Contains(members, member => JsonNode.DeepEquals(member, added.Json));
    }

    [Fact]
    public async Task Statistics_have_the_fields_of_etcd()
    {
        using var v2 = new V2Connection(fixture.Server);
        var self = (await v2.GetAsync("/v2/stats/self")).Json;
        Assert.Equal("name id state startTime leaderInfo recvAppendRequestCnt sendAppendRequestCnt", Fields(self));
        Assert.Equal("leader uptime startTime", Fields(self["leaderInfo"]!.AsObject()));
        Assert.Equal("StateLeader", (string?)self["state"]);
        Assert.Equal((string?)self["id"], (string?)self["leaderInfo"]!["leader"]);

        var leader = (await v2.GetAsync("/v2/stats/leader")).Json;
        Assert.Equal("leader followers", Fields(leader));
        Assert.Equal((string?)self["id"], (string?)leader["leader"]);
        Assert.Empty(leader["followers"]!.AsObject());

        var before = (await v2.GetAsync("/v2/stats/store")).Json;
        Assert.Equal(
            "getsSuccess getsFail setsSuccess setsFail deleteSuccess deleteFail updateSuccess updateFail "
            + "createSuccess createFail compareAndSwapSuccess compareAndSwapFail compareAndDeleteSuccess "
            + "compareAndDeleteFail expireCount watchers",
            Fields(before));
        await v2.PutAsync("/v2/keys/counted", "value=1");
        var after = (await v2.GetAsync("/v2/stats/store")).Json;
        Assert.Equal((long)before["setsSuccess"]! + 1, (long)after["setsSuccess"]!);
    }

    [Fact]
    public async Task A_key_has_at_most_128_segments()
    {
        using var v2 = new V2Connection(fixture.Server);
        var deepest = "/v2/keys" + string.Concat(Enumerable.Repeat("/s", 128));
        Assert.Equal(400, (await v2.PutAsync($"{deepest}/s", "value=1")).Status);
        Assert.Equal(100, (await v2.GetAsync("/v2/keys/s")).ErrorCode);
        Assert.Equal(201, (await v2.PutAsync(deepest, "value=1")).Status);
        var tree = await v2.GetAsync("/v2/keys/s?recursive=true");
        Assert.Contains("\"value\":\"1\"", tree.Body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1_600_000)]
    [InlineData(11_000_000)]
    public async Task A_body_over_the_request_limit_is_rejected(int bytes)
    {
        using var v2 = new V2Connection(fixture.Server);
        var key = $"/v2/keys/large/{bytes}";
        var value = new string('v', 1_500_000);
        Assert.Equal(201, (await v2.PutAsync(key, $"value={value}")).Status);

        var rejected = await v2.PutAsync(key, $"value={new string('w', bytes)}");

        Assert.Equal(413, rejected.Status);
        Assert.Equal(value, (string?)(await v2.GetAsync(key)).Json["node"]!["value"]);
    }

    [Fact]
    public async Task A_number_sign_belongs_to_the_key_or_the_value()
    {
        using var v2 = new V2Connection(fixture.Server);
        JsonNode node = (await v2.PutAsync("/v2/keys/a#b?value=c#d", "")).Json["node"]!;
        Assert.Equal(("/a#b", "c#d"), ((string?)node["key"], (string?)node["value"]));
    }

    [Fact]
    public async Task A_large_value_has_a_length_and_its_event_is_one_chunk()
    {
        using var v2 = new V2Connection(fixture.Server);
        var put = await v2.PutAsync("/v2/keys/whole", $"value={new string('v', 300_000)}");
        using var client = new TcpClient(fixture.Server.ClientUrl.Host, fixture.Server.ClientUrl.Port);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(
            $"GET /v2/keys/whole?wait=true&waitIndex={put.Index} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"));
        using var reader = new StreamReader(client.GetStream());
        string received = await reader.ReadToEndAsync().WaitAsync(V2Connection.Limit);

        Assert.EndsWith($"\r\n\r\n{put.Body.Length:x}\r\n{put.Body}\r\n0\r\n\r\n", received, StringComparison.Ordinal);
        ServerTarget.RequireEtcdNet(); // etcd sends one chunk.
        Assert.Equal($"{put.Body.Length}", put.Header("Content-Length"));
    }

    [Fact]
    public async Task A_redirect_escapes_its_link()
    {
        using var v2 = new V2Connection(fixture.Server);
        var reply = await v2.GetAsync("/v2/keys//a?x=1&y='");
        Assert.Equal("<a href=\"/v2/keys/a?x=1&amp;y=&#39;\">Moved Permanently</a>.\n\n", reply.Body);
    }

    [Fact]
    public async Task Unread_listings_do_not_block_other_reads()
    {
        using var v2 = new V2Connection(fixture.Server);
        // The listing must exceed the socket buffers.
        for (var i = 0; i < 12; i++)
            await v2.PutAsync($"/v2/keys/listed/{i}", $"value={new string('v', 1_400_000)}");
        await v2.PutAsync("/v2/keys/listed/small/key", "value=1");
        var listing = new V2Call("GET", "/v2/keys/listed");
        var unread = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => v2.OpenAsync(listing)));

        var waiting = v2.OpenAsync(listing);
        Assert.Equal(200, (await v2.GetAsync("/v2/keys/listed/0")).Status);
        Assert.Equal(200, (await v2.GetAsync("/v2/keys/listed/small")).Status);

        Array.ForEach(unread, response => response.Dispose());
        using var served = await waiting;
        Assert.True(served.IsSuccessStatusCode);
        await v2.SendAsync(new V2Call("DELETE", "/v2/keys/listed?recursive=true"));
    }

    private static V2Call AddMember(string url) =>
        new("POST", "/v2/members", $"{{\"peerURLs\":[\"{url}\"]}}", JsonType);

    private static string Fields(JsonObject json) => string.Join(' ', json.Select(pair => pair.Key));
}
