using System.Text.Json;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests <c>ls</c>, <c>history</c> and <c>get --decode</c>.</summary>
public sealed class ListingTests
{
    private const string Functions = """
        set -ex -o pipefail
        fails() { if "${@:2}" > output 2> error; then return 1; fi; grep -F -- "$1" error; [ ! -s output ]; }
        prints() { "${@:2}" > output; diff <(printf "$1") <(tr -s ' ' < output | sed 's/^ //'); }
        pod='k8s\0\n\t\n\2v1\22\3Pod\22\7\n\5\n\3web'
        """;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Pages_add_up_to_all_keys(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        var random = new Random(100);
        string[] keys = [.. Enumerable.Range(0, 9000).Select(i => i % 3 == 0 ? $"/big/{i}"
            : $"/{random.GetString("/.0ab\0", random.Next(8))}").Distinct().Order(StringComparer.Ordinal)];
        using var client = new EtcdClient(server.ClientUrl);
        foreach (string[] batch in keys.Chunk(128))
        {
            var puts = batch.Select(static key => new RequestOp { RequestPut = new() { Key = Bytes(key) } });
            _ = (await client.TxnAsync(new TxnRequest { Success = { puts } })).Answer;
        }

        foreach (string prefix in (string[])["", "/", "/b", "/big/", "//", "none"])
        {
            var expected = keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
                .CountBy(key => key.IndexOf('/', prefix.Length) is >= 0 and var at ? key[..(at + 1)] : key);
            var list = BrowseResponse.Parser.ParseJson(await RunAsync(server, "ls", prefix, "-w", "json"));
            Assert.Equal(expected, list.Entries.Select(static entry =>
                KeyValuePair.Create(entry.Name.ToStringUtf8(), entry.IsFolder ? (int)entry.Keys : 1)));
            Assert.False(list.More);
        }

        var cut = BrowseResponse.Parser.ParseJson(await RunAsync(server, "ls", "/big/", "--limit=1001", "-wjson"));
        Assert.Equal((1001, true), (cut.Entries.Count, cut.More));
        await ScriptAsync(server, """
            cmp <(etcdnet get --prefix / --decode) <(etcdnet get --prefix /)
            cmp <(etcdnet get /a /c --decode --limit 99 --rev 40) <(etcdnet get /a /c --limit 99 --rev 40)
            """);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_readable_keys_are_shown(bool isEtcd)
    {
        await using ServerProcess server = await StartAsync(isEtcd);
        await ScriptAsync(server, $$"""
            etcdnet put /app/a/1 v; etcdnet put $'/app/\e' v; etcdnet put /app2/secret v
            etcdnet role add app; etcdnet role grant-permission app read /app/ --prefix
            etcdnet user add app:pw; etcdnet user grant-role app app
            etcdnet user add root:pw; etcdnet auth enable
            fails 'user name is empty' etcdnet ls
            export ETCDCTL_USER=app:pw
            prints 'REVISION KEYS NAME\n3 - /app/\\x1b\n- 1 /app/a/\n' etcdnet ls /app/
            fails 'permission denied' etcdnet get /app2/secret --decode
            if {{(isEtcd ? "true" : "false")}}; then
              fails 'permission denied' etcdnet ls
              fails 'etcdnet watch KEY' etcdnet history /app/a/1
            else
              prints 'REVISION KEYS NAME\n- 2 /app/\n' etcdnet ls
              prints '' etcdnet ls /app2/
              prints 'REVISION VERSION SIZE VALUE\n2 1 1 B v\n' etcdnet history /app/a/1
              fails 'permission denied' etcdnet history /app2/secret
            fi
            """);
    }

    [Fact]
    public async Task History_has_every_retained_version()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        using var client = new EtcdClient(server.ClientUrl);
        for (int revision = 2; revision <= 70; revision++)
            _ = (await client.PutAsync(revision == 4 ? "other" : "k", $"v{revision}")).Answer;
        _ = (await client.CompactAsync(new() { Revision = 4 })).Answer;

        var history = JsonElement.Parse(await RunAsync(server, "history", "k", "-w", "json"));
        Assert.Equal("4", history.GetProperty("compact_revision").GetString());
        Assert.Equal(
            Enumerable.Range(3, 68).Except([4]).Reverse().Select(static revision => Bytes($"v{revision}").ToBase64()),
            history.GetProperty("events").EnumerateArray()
                .Select(static each => each.GetProperty("kv").GetProperty("value").GetString()));
        await ScriptAsync(server, """
            etcdnet del k; printf "$pod" | etcdnet put k; etcdnet put k $'\n'$(printf 'é%.0s' {1..30})
            rows="73 2 61 B \\\\n$(printf 'é%.0s' {1..23})...\n72 1 24 B (Kubernetes value; see get --decode)"
            prints "REVISION VERSION SIZE VALUE\n$rows\n71 deleted\n" etcdnet history k --limit 3
            etcdnet history k 2>&1 > output | grep 'revision 3 with --rev 4'
            etcdnet history none 2>&1 | grep 'no retained versions'
            """);
    }

    [Theory]
    [InlineData("--max-txn-ops=128", 1, 0)]
    [InlineData("--max-txn-ops=5", 1, 0)]
    [InlineData("--max-txn-ops=1", 1, 0)]
    [InlineData("--max-request-bytes=20000", 5000, 0)]
    [InlineData("--max-txn-ops=128", 1, 1_400_000)]
    public async Task History_adapts_its_pages_to_the_limits(string flag, int keyBytes, int oldValueBytes)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, flag);
        using var client = new EtcdClient(server.ClientUrl);
        string key = new('k', keyBytes);
        string[] values = [.. Enumerable.Range(0, 200).Select(i => $"{i}".PadRight(i < 30 ? oldValueBytes : 0))];
        foreach (string value in values)
            _ = (await client.PutAsync(key, value)).Answer;

        var history = JsonElement.Parse(await RunAsync(server, "history", key, "-w", "json"));
        Assert.Equal(
            values.Reverse().Select(static value => Bytes(value).ToBase64()),
            history.GetProperty("events").EnumerateArray()
                .Select(static each => each.GetProperty("kv").GetProperty("value").GetString()));
    }

    [Fact]
    public async Task Only_etcdnet_decodes_and_lists()
    {
        await using ServerProcess server = await StartAsync(isEtcd: false);
        await ScriptAsync(server, """
            printf "$pod" | etcdnet put pod; etcdnet put plain '{}'
            text='apiVersion: v1\nkind: Pod\nmetadata:\nname: web\n'
            prints "plain\n{}\npod\n$text" etcdnet get --prefix p --decode
            ETCDCTL_WRITE_OUT=json prints "$text{}\n" etcdnet get --prefix p --decode --order DESCEND --print-value-only
            cmp <(printf "pod\n$pod\n") <(etcdnet get pod)
            fails 'unknown flag: --decode' etcdctl get pod --decode
            fails 'unknown command "ls"' etcdctl ls
            fails 'unknown command "history"' etcdctl history pod
            """);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static Task<ServerProcess> StartAsync(bool isEtcd)
    {
        ServerTarget.RequireEtcdNet();
        return ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, null, "--bcrypt-cost=4");
    }

    private static Task<string> RunAsync(ServerProcess server, params string[] arguments) =>
        EtcdNetCommand.SucceedAsync([.. arguments, "--endpoints", server.Endpoint, "--command-timeout=1m"]);

    private static async Task ScriptAsync(ServerProcess server, string script)
    {
        using var shell = new ToolShell(true, server.Endpoint);
        CommandResult result = await shell.RunAsync($"{Functions}\n{script}");
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
    }
}
