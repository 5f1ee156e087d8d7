using System.IO.Compression;
using System.Text;
using EtcdNet.Cli.Commands;
using TempDirectory = EtcdNet.Testing.Processes.TempDirectory;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Gets keys back from files, and keeps a prefix equal to a dump.</summary>
public sealed class UndoCommandTests : IAsyncLifetime
{
    private readonly TempDirectory _files = new();
    private EtcdMember _member = null!;

    public async ValueTask InitializeAsync() => _member = await EtcdMember.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _member.DisposeAsync();
        _files.Dispose();
    }

    [Theory]
    [InlineData("--to-revision 5")]
    [InlineData("--source @before.db")]
    [InlineData("--source @before.json")]
    [InlineData("--source @utf16.json.gz")]
    public async Task A_revert_restores_missing_keys_and_keeps_newer_ones_on_request(string source)
    {
        await RunAsync("put /a/changed 1; put /a/gone 1; put /a/recreated 1; put /b 1");
        await RunAsync("snapshot save @before.db; dump / @before.json");
        await using (var gzip = new GZipStream(File.Create(_files.At("utf16.json.gz")), CompressionLevel.Fastest))
            gzip.Write(Encoding.Unicode.GetBytes('\ufeff' + File.ReadAllText(_files.At("before.json"))));
        await RunAsync("put /a/changed 2; del /a/gone; del /a/recreated; put /a/recreated 2; put /a/new 2; del /b");

        string printed = await RunAsync($"revert /a/ {source} --keep-newer --yes");
        Assert.Contains("Kept with its newer value: /a/recreated\n", printed, StringComparison.Ordinal);
        Assert.Contains("1 that did not exist then, and 2 with newer values", printed, StringComparison.Ordinal);
        Assert.Equal("/a/changed 2 /a/gone 1 /a/new 2 /a/recreated 2", await KeysAsync());

        await RunAsync($"revert /a/ {source} --keep-newer --dry-run --exit-code");
        await FailAsync($"revert /a/ {source} --dry-run --exit-code", 3, "~ /a/changed\n    - 2\n    + 1\n");
        await RunAsync($"revert /a/ {source} --yes");
        Assert.Equal("/a/changed 1 /a/gone 1 /a/recreated 1", await KeysAsync());
    }

    [Theory]
    [InlineData("""{"keys":[{"key":"/a/1","value":""}]}""", "does not name the prefix")]
    [InlineData("""{"keys":[{"key":"/a/1","value":""}],"header":{"prefix":"/a/"}""", "complete output")]
    [InlineData("""{"keys":[{"key":"/a/1","value":""}""", "complete output")]
    [InlineData("""{"keys":[{"key":"/b/1","value":""}],"header":{"prefix":"/a/"}}""", "key /b/1")]
    [InlineData("""{"keys":[],"header":{"prefix":"/a/"}}""", "has no key")]
    [InlineData("""{"header":{"prefix":"/a/"}}""", "no list of keys")]
    [InlineData("""{"keys":[]} {"keys":[{"key":"/a/1","value":""}],"header":{"prefix":"/a/"}}""", "does not name")]
    [InlineData("""{"header":{"prefix":"/a/"},"kvs":[{"key":"L2EvMQ==","value":"MQ=="}],"more":true}""", "a limit")]
    [InlineData("""{"header":{"prefix":"/a/"},"kvs":[{"key":"L2EvMQ==","value":"MQ=="}],"count":2}""", "filtered")]
    public async Task An_input_that_may_lack_keys_deletes_nothing(string input, string cause)
    {
        await RunAsync("put /a/2 live");
        await File.WriteAllTextAsync(_files.At("in"), input);
        await FailAsync("revert /a/ --source @in --yes", 1, cause);
        await FailAsync("load @in --prune --overwrite --yes", 1, cause);
        Assert.Equal("/a/2 live", await KeysAsync());
    }

    [Fact]
    public async Task A_dump_of_a_longer_prefix_only_adds_keys()
    {
        await RunAsync("put /a/b/1 1; put /a/c 1; dump /a/b/ @in; del /a/b/1");
        const string Cause = "it was made from the prefix /a/b/";
        await FailAsync("revert /a/ --source @in --yes", 1, Cause);
        await FailAsync("load @in --from-prefix /a/ --prune --yes", 1, Cause);
        await FailAsync("dump /a/ --source @in", 1, Cause);
        await FailAsync("revert /a/b/ --source @in --to-revision 2 --yes", 2, "only one state");
        await FailAsync("snapshot verify @in", 1, "is a dump, not a snapshot");
        await RunAsync("revert /a/ --source @in --keep-newer --yes");
        Assert.Equal("/a/b/1 1 /a/c 1", await KeysAsync());
    }

    [Fact]
    public async Task A_load_moves_and_prunes_after_a_confirmation_and_prints_its_undo()
    {
        await RunAsync("put /s/db staging; put /s/new 1; put /p/db prod; put /p/stale 1; put /pp 1; dump /s/ @in");
        string before = await KeysAsync();
        const string Load = "load @in --prefix /p/ --prune";
        await FailAsync($"{Load} --dry-run --exit-code", 3,
            "~ /p/db\n    - prod\n    + staging\n+ /p/new\n    + 1\n- /p/stale\n    - 1\nPlan: 1 added, 1 changed");
        await FailAsync($"{Load} --dry-run --exit-code --keys-only", 3, "~ /p/db\n+ /p/new\n- /p/stale\nPlan");
        await FailAsync($"{Load} --overwrite --yes --exit-code", 2, "needs --dry-run");
        await FailAsync($"{Load} --yes", 1, "needs --overwrite");
        await FailAsync($"{Load} --overwrite", 1, "not confirmed");
        await FailAsync($"{Load} --from-prefix /typo/ --overwrite --yes", 1, "does not have the prefix /typo/");
        await FailAsync("load @in --prefix /p --prune --overwrite --yes", 2, "ends with a slash");
        await FailAsync("load @in --prefix= --prune --overwrite --yes", 2, "--all-keys");
        Assert.Equal(before, await KeysAsync());

        Assert.Contains("etcdnet revert --to-revision=6 ", await RunAsync($"{Load} --overwrite", answer: "y"),
            StringComparison.Ordinal);
        Assert.Equal("/p/db staging /p/new 1 /pp 1 /s/db staging /s/new 1", await KeysAsync());
        await RunAsync($"{Load} --dry-run --exit-code; revert /p/ --to-revision=6 --yes");
        Assert.Equal(before, await KeysAsync());
    }

    [Fact]
    public async Task An_unsorted_dump_without_a_prefix_loads_and_prunes_with_a_stated_one()
    {
        await File.WriteAllTextAsync(_files.At("in"), """
            {"format":"etcdnet-dump-1","revision":9,"keys":[
            {"key":"/s/b","value":"2"},
            {"key":"/s/a","value":"1"}
            ]}
            """);
        await RunAsync("put /s/c 3; load @in; load @in --from-prefix /s/ --prefix t:");
        Assert.Equal("/s/a 1 /s/b 2 /s/c 3 t:a 1 t:b 2", await KeysAsync());
        await FailAsync("load @in --from-prefix /s/ --prefix /t --prune --yes", 2, "ends with a slash");
        await FailAsync("load @in --from-prefix /s --prefix /t --prune --yes", 2, "keys beside /t/");
        await FailAsync("load @in --from-prefix /s --prune --yes", 2, "keys beside /s/");
        await RunAsync("load @in --from-prefix /s/ --prune --yes; dump /s @named; load @named --prune --yes");
        Assert.Equal("/s/a 1 /s/b 2 t:a 1 t:b 2", await KeysAsync());
    }

    [Fact]
    public async Task Prefixes_without_their_slashes_prune_no_neighbor()
    {
        await RunAsync("put /app/a 1; put /apple 1; put /prod/app2/keep 1; dump /app @in");

        await FailAsync("load @in --prefix /prod/app --prune --overwrite --yes", 2, "keys beside /prod/app/");

        Assert.Equal("/app/a 1 /apple 1 /prod/app2/keep 1", await KeysAsync());
    }

    [Fact]
    public async Task A_revert_says_when_the_earlier_state_has_no_key_with_its_prefix()
    {
        const string Note = "That state has no key with this prefix";
        await RunAsync("put /app/a 1");

        Assert.Contains(Note, await RunAsync("revert /ap/ --to-revision 2 --yes"), StringComparison.Ordinal);
        Assert.DoesNotContain(Note, await RunAsync("revert /app/ --to-revision 2 --yes"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("--leases keep")]
    [InlineData("--leases detach")]
    public async Task A_lock_is_neither_pruned_nor_drift(string leases)
    {
        string lease = (await RunAsync("put /a/1 1; dump /a/ @in; lease grant 600")).Split(' ')[1];
        await RunAsync($"put /a/lock 1 --lease {lease}; load @in --prune --dry-run --exit-code {leases}");
        await RunAsync($"put /a/stale 1; load @in --prune --yes {leases}");
        Assert.Equal("/a/1 1 /a/lock 1", await KeysAsync());
    }

    [Fact]
    public async Task A_stable_dump_depends_only_on_the_keys_and_a_snapshot_needs_no_cluster()
    {
        await RunAsync("put /a/2 x; put /a/1 Z\u00fcrich; dump /a/ @first --stable; dump /a/ @plain");
        await RunAsync("del /a/2; put /other 1; put /a/2 x; dump /a/ @second --stable; put /a/3 1; snapshot save @db");
        await _member.DisposeAsync();
        await RunAsync("dump /a/ @third --stable --source @db --to-revision 6; dump /a/ @old --source @db --rev 3");
        await RunAsync("dump /a/ @fourth --stable --source @plain");
        foreach (string name in (string[])["second", "third", "fourth"])
            Assert.Equal(File.ReadAllBytes(_files.At("first")), File.ReadAllBytes(_files.At(name)));
        Assert.Equal(File.ReadAllBytes(_files.At("plain")), File.ReadAllBytes(_files.At("old")));
        await FailAsync("dump /a/ --source @db --to-revision 8", 1, "has only the revisions 1 to 7");
    }

    [Fact]
    public async Task A_user_sees_and_changes_only_permitted_keys()
    {
        await RunAsync("""
            put /own/a 1; put /read/a secret; put /read/b secret; put /hidden/a secret; dump /own/ @in; dump / @all;
            del /read/b; put /own/stale 1; user add root:r; user add app:a; role add app; user grant-role app app;
            role grant-permission app readwrite --prefix /own/; role grant-permission app read --prefix /read/;
            auth enable
            """);
        foreach (string denied in (string[])["dump / --stable", "load @in --prefix /hidden/ --dry-run",
            "load @in --prefix /hidden/ --prune --dry-run", "revert / --source @all --keep-newer --dry-run"])
        {
            Assert.DoesNotContain(
                "secret", await FailAsync($"{denied} --user app:a", 1, "permission denied"), StringComparison.Ordinal);
        }
        await FailAsync("load @in --prefix /read/ --prune --overwrite --yes --user app:a", 1, "cluster rejected: 1");
        await FailAsync("revert /read/ --source @all --keep-newer --yes --user app:a", 1, "cluster rejected: 1");
        await RunAsync("load @in --prune --yes --user app:a");
        Assert.Equal("/hidden/a secret /own/a 1 /read/a secret", await KeysAsync("--user root:r"));
    }

    private async Task<string> KeysAsync(string flags = "") =>
        (await RunAsync($"get --from-key / {flags}")).ReplaceLineEndings(" ").TrimEnd();

    /// <summary>Runs commands that are separated by semicolons, and returns the output of the last one.</summary>
    private async Task<string> RunAsync(string commands, string answer = "")
    {
        string printed = "";
        foreach (string command in commands.Split(';', StringSplitOptions.TrimEntries))
        {
            (int code, printed) = await TryAsync(command, answer);
            Assert.True(code == 0, $"{command}\n{printed}");
        }
        return printed;
    }

    private async Task<string> FailAsync(string command, int expected, string text)
    {
        (int code, string printed) = await TryAsync(command, "");
        Assert.True(code == expected && printed.Contains(text, StringComparison.Ordinal), $"{code}: {printed}");
        return printed;
    }

    /// <summary>Runs a command in which <c>@NAME</c> is a temporary file. Both output streams are returned.</summary>
    private async Task<(int Code, string Printed)> TryAsync(string command, string answer)
    {
        using var bytes = new MemoryStream();
        using var text = new StreamWriter(bytes) { AutoFlush = true, NewLine = "\n" };
        using var input = new StringReader(answer);
        Dictionary<string, string> environment = new()
        {
            ["ETCDCTL_ENDPOINTS"] = _member.ClientUrl,
            ["ETCDCTL_DIAL_TIMEOUT"] = "1m",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "1m",
        };
        string[] words = [.. command.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(word => word is ['@', .. var name] ? _files.At(name) : word)];
        int code = await CommandRunner.RunAsync(words, new(environment, input, text, text) { RawOutput = bytes });
        return (code, Encoding.UTF8.GetString(bytes.ToArray()));
    }
}
