using System.Text.Json;
using EtcdNet.Conformance.Commands;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>Tests v2 data in imports, exports and restores, with a real etcd.</summary>
public sealed class V2DataTests(ITestOutputHelper output) : IDisposable
{
    private static readonly string[] s_paths = ["a", "b", "a/x", "a/y", "b/x", "a/x/z", "c"];

    private static readonly string[] s_requests =
    [
        "PUT value=1", "PUT value=2", "PUT value=1&ttl=9000", "PUT dir=true", "PUT value=1&prevExist=false",
        "PUT value=2&prevExist=true", "PUT value=2&prevValue=1", "PUT refresh=true&ttl=9000",
        "PUT dir=true&prevExist=true&ttl=9000", "POST value=1", "DELETE ", "DELETE dir=true", "DELETE recursive=true",
        "DELETE prevValue=2", "DELETE prevIndex=9", "GET quorum=true",
    ];

    private readonly EtcdDirectory _etcd = new();
    private readonly HttpClient _http = new();

    public void Dispose()
    {
        _http.Dispose();
        _etcd.Dispose();
    }

    [Theory]
    [InlineData(true, 100_000)]
    [InlineData(true, 70)]
    [InlineData(false, 100_000)]
    [InlineData(false, 70)]
    public async Task Keys_block_the_import_until_they_are_deleted(bool isInstalledEtcd, int snapshotCount)
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        ServerTarget target = isInstalledEtcd ? ServerTarget.Installed : ServerTarget.Oracle;
        await using ServerProcess etcd = _etcd.Create(
            target, "data", "--enable-v2", $"--snapshot-count={snapshotCount}", "--heartbeat-interval=20",
            "--election-timeout=100");
        await etcd.StartAsync();
        using var client = new EtcdClient(etcd.ClientUrl);
        _ = (await client.PutAsync("v3", "kept")).Answer;
        for (int i = 0; i < 120; i++)
        {
            string[] request = s_requests[random.Next(s_requests.Length)].Split(' ');
            await SendAsync(request[0], $"/{s_paths[random.Next(s_paths.Length)]}?{request[1]}");
        }
        await SendAsync("POST", "/queue?value=last");
        (string Key, long Index)[] keys =
            [.. Keys((await SendAsync("GET", "/?recursive=true")).GetProperty("node")).Order(KeyOrder)];
        await etcd.TerminateAsync();

        string shown = string.Join(", ", keys.Take(5).Select(static key => key.Key));
        await RefusalTests.AssertUnchangedByRefusalAsync(etcd.DataDirectory, $"v2 API ({keys.Length}: {shown}");

        // Follow the advice. Conditional deletes succeed in the replay only if it tracks etcd's index exactly.
        await etcd.StartAsync();
        foreach ((string key, long index) in keys)
            await SendAsync("DELETE", $"{key}?prevIndex={index}");
        JsonElement late = (await SendAsync("POST", "/queue?value=late")).GetProperty("node");
        await SendAsync("DELETE", $"{late.GetProperty("key")}?prevIndex={late.GetProperty("modifiedIndex")}");
        if (isInstalledEtcd)
        {
            // Move the database past the directory updates, which etcd 3.4 accepts.
            using var again = new EtcdClient(etcd.ClientUrl);
            _ = (await again.PutAsync("v3", "kept")).Answer;
            await etcd.TerminateAsync();
        }
        else
        {
            await etcd.KillAsync();
        }
        await using ServerProcess member = await _etcd.TakeOverAsync("data");
        using var after = new EtcdClient(member.ClientUrl);
        Assert.Equal("kept", (await after.RangeAsync("v3")).Answer.Kvs.Single().Value.ToStringUtf8());
    }

    [Fact]
    public async Task A_directory_update_of_etcd_3_4_blocks_the_import_until_a_v3_write_follows()
    {
        ServerTarget.RequireEtcdNet();
        string[] flags = ["--enable-v2", "--heartbeat-interval=20", "--election-timeout=100"];
        await using ServerProcess etcd = _etcd.Create(ServerTarget.Installed, "data", flags);
        await etcd.StartAsync();
        await SendAsync("PUT", "/dir?dir=true&ttl=9000");
        await SendAsync("PUT", "/dir?dir=true&prevExist=true&ttl=");
        string expected = await ListAsync();
        await etcd.TerminateAsync();

        await RefusalTests.AssertUnchangedByRefusalAsync(etcd.DataDirectory, "write any v3 key");
        await RefusalTests.AssertUnchangedByRefusalAsync(etcd.DataDirectory, "write any v3 key", false, flags);

        await etcd.StartAsync();
        using var client = new EtcdClient(etcd.ClientUrl);
        _ = (await client.PutAsync("v3", "any")).Answer;
        await etcd.TerminateAsync();
        await using ServerProcess member = await _etcd.TakeOverAsync("data", flags);
        Assert.Equal(expected, await ListAsync());
    }

    [Fact]
    public async Task Keys_survive_import_recovery_export_and_restore()
    {
        ServerTarget.RequireEtcdNet();
        string[] flags = ["--enable-v2", "--heartbeat-interval=20", "--election-timeout=100"];
        await using ServerProcess etcd = _etcd.Create(ServerTarget.Oracle, "data", [.. flags, "--snapshot-count=20"]);
        await etcd.StartAsync();
        for (int i = 0; i < 30; i++)
            await SendAsync(i % 2 == 0 ? "PUT" : "POST", $"/dir{i % 4}/key?value={i}");
        string imported = await ListAsync();
        await etcd.TerminateAsync();

        await using ServerProcess member = await _etcd.TakeOverAsync("data", [.. flags, "--force-new-cluster"]);
        Assert.Equal(imported, await ListAsync());
        long written = await WriteAsync();
        string expected = await ListAsync();
        CommandResult saved = await Command.RunAsync(
            EtcdCtlPrograms.Debian, ["--endpoints", _etcd.Place.Endpoint, "snapshot", "save", _etcd.At("saved.db")]);
        Assert.True(saved.ExitCode == 0, saved.Error);
        await member.TerminateAsync();
        byte[] marker = await File.ReadAllBytesAsync(_etcd.At("data/member/format"));
        Assert.Equal(2, marker[^12]);

        string hints =
            await EtcdNetCommand.SucceedAsync("export", "--data-dir", member.DataDirectory, _etcd.At("exported"));
        Assert.Contains("only etcd 3.5 with --enable-v2 serves", hints, StringComparison.Ordinal);
        Assert.Contains("etcd 3.6 refuses to start on it, and 3.7 drops it", hints, StringComparison.Ordinal);
        await EtcdNetCommand.SucceedAsync(
        [
            "snapshot", "restore", _etcd.At("saved.db"), "--data-dir", _etcd.At("restored"),
            .. EtcdNetCommand.FlagsOf(_etcd.Place),
        ]);
        foreach (string directory in new[] { "exported", "restored" })
        {
            ServerTarget target = directory == "exported" ? ServerTarget.Oracle : ServerTarget.UnderTest;
            await using ServerProcess server = _etcd.Create(target, directory, flags);
            await server.StartAsync();
            Assert.Equal(expected, await ListAsync());
            Assert.True(await WriteAsync() > written, $"the v2 index of the {directory} member decreased");
        }
    }

    private async Task<long> WriteAsync() =>
        (await SendAsync("POST", "/queue?value=new")).GetProperty("node").GetProperty("modifiedIndex").GetInt64();

    private async Task<string> ListAsync() =>
        (await SendAsync("GET", "/?recursive=true&sorted=true&quorum=true")).GetProperty("node").GetRawText();

    private static Comparer<(string Key, long Index)> KeyOrder =>
        Comparer<(string Key, long Index)>.Create(static (a, b) => string.CompareOrdinal(a.Key, b.Key));

    private static IEnumerable<(string Key, long Index)> Keys(JsonElement node)
    {
        if (!node.TryGetProperty("dir", out _))
            return [(node.GetProperty("key").GetString()!, node.GetProperty("modifiedIndex").GetInt64())];
        return node.TryGetProperty("nodes", out JsonElement children) ? children.EnumerateArray().SelectMany(Keys) : [];
    }

    private async Task<JsonElement> SendAsync(string method, string pathAndQuery)
    {
        var url = new Uri($"http://{_etcd.Place.Endpoint}/v2/keys{pathAndQuery}");
        using var request = new HttpRequestMessage(new HttpMethod(method), url);
        using HttpResponseMessage response = await _http.SendAsync(request);
        return JsonElement.Parse(await response.Content.ReadAsStringAsync());
    }
}
