using System.Globalization;
using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Runs diff, revert, dump and load against EtcdNet and etcd, and checks the results with etcdctl.</summary>
public sealed class UndoTests : IAsyncLifetime
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _files = new();
    private ServerProcess? _server;

    public static TheoryData<bool> Servers => [false, true];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
            await _server.DisposeAsync();
        _files.Dispose();
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_revert_restores_only_its_prefix_and_prints_its_own_undo(bool isEtcd)
    {
        await StartAsync(isEtcd);
        await RunAsync("""
            etcdctl put "a'/changed" $'1\n2'; etcdctl put "a'/gone" $'\xff'; etcdctl put "a'/same" 1
            etcdctl put "a'/changed" $'1\n\e3'; etcdctl del "a'/gone"; etcdctl put "a'/new" 4; etcdctl put "a'0" 5
            """);
        Assert.Equal(
            "~ a'/changed\n      1\n    - 2\n    + \\x1b3\n- a'/gone\n    - hex ff\n+ a'/new\n    + 4\n",
            await RunAsync("etcdnet diff \"a'/\" --from 4"));
        const string Revert = "etcdnet revert \"a'/\" --to-revision 4";
        await FailAsync($"{Revert} < /dev/null", "Nothing was changed");
        await RunAsync($"{Revert} --dry-run --yes | grep '1 added, 1 changed, 1 deleted'");
        Assert.Equal(8, await RevisionAsync());

        await RunAsync($"""
            echo y | ETCDCTL_ENDPOINTS= {Revert} --endpoints $ETCDCTL_ENDPOINTS > printed
            cmp <(etcdctl get --prefix a) <(etcdctl get --prefix a --rev 4; printf "a'0\n5\n")
            {Revert} | grep 'Nothing was changed'
            echo y | ETCDCTL_ENDPOINTS= bash -c "$(grep ' etcdnet revert' printed)"
            cmp <(etcdctl get --prefix a) <(etcdctl get --prefix a --rev 8)
            """);
        Assert.Equal(10, await RevisionAsync());
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_key_that_changes_after_the_plan_is_not_overwritten(bool isEtcd)
    {
        await StartAsync(isEtcd);
        await RunAsync("""
            etcdctl lease grant 600 | cut -d' ' -f2 > lease
            for k in 1 2 3 4; do etcdctl put k$k old; done; etcdctl put k5 old --lease $(cat lease)
            etcdctl del --prefix k; for k in 2 3 6; do etcdctl put k$k wrong; done
            """);
        await using Command revert = Start("etcdnet revert k --to-revision 6 --leases keep");
        await Deadline.UntilAsync(async () => (await revert.ReadLineAsync(s_limit))[0] == 'P', s_limit);
        await RunAsync("""
            for k in 1 2 6; do etcdctl put k$k late; done; etcdctl del k3; etcdctl lease revoke $(cat lease)
            etcdctl compaction 14
            """);
        await revert.Input.WriteLineAsync("y");
        revert.Input.Close();

        CommandResult result = await revert.FinishAsync(s_limit);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(
            "Skipped k1\nSkipped k2\nSkipped k3\nSkipped k5\nSkipped k6\n", result.Error, StringComparison.Ordinal);
        Assert.Equal("k1 late k2 late k4 old k6 late\n", await RunAsync("etcdctl get --prefix k | xargs"));
    }

    [Theory]
    [InlineData("keep", "failed 1\nfailed 1\nk-live k-plain", "k-plain")]
    [InlineData("skip", "k-lock k-plain", "k-plain")]
    [InlineData("detach", "k-dead k-live k-plain", "k-dead k-live k-plain")]
    public async Task The_lease_rule_selects_the_keys(string rule, string reverted, string afterExpiry)
    {
        await StartAsync(isEtcd: false);
        Assert.Equal($"{reverted}\n{afterExpiry}\n", await RunAsync($"""
            exec 3>&1 > /dev/null
            live=$(etcdctl lease grant 600 | cut -d' ' -f2); dead=$(etcdctl lease grant 600 | cut -d' ' -f2)
            etcdctl put k-live 1 --lease $live; etcdctl put k-dead 1 --lease $dead; etcdctl put k-plain 1
            etcdctl del --prefix k; etcdctl lease revoke $dead; etcdctl put k-lock 1 --lease $live
            for run in 1 2; do etcdnet revert k --to-revision 4 --yes --leases {rule} || echo failed $? >&3; done
            etcdctl get --prefix k --keys-only | xargs >&3
            etcdctl lease revoke $live
            etcdctl get --prefix k --keys-only | xargs >&3
            """));
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task Keys_with_leases_change_only_on_request(bool isEtcd)
    {
        await StartAsync(isEtcd);
        await RunAsync("""
            old=$(etcdctl lease grant 600 | cut -d' ' -f2); new=$(etcdctl lease grant 600 | cut -d' ' -f2)
            etcdctl put k-released 1 --lease $old; etcdctl put k-leader 1 --lease $old
            etcdctl put k-taken 1; etcdctl put k-plain 1; etcdnet dump k dump.json
            etcdctl del --prefix k; for k in held leader taken; do etcdctl put k-$k 2 --lease $new; done
            """);
        const string Keys = "etcdctl get --prefix k | xargs", Kept = "k-held 2 k-leader 2 k-plain 1 k-taken 2\n";
        Assert.Equal("k-held k-leader k-released k-taken\n", await RunAsync(
            "etcdnet revert k --to-revision 5 --yes 2>&1 | sed -n 's/^Left out because of its lease: //p' | xargs"));
        Assert.Equal(Kept, await RunAsync(Keys));

        await RunAsync("etcdctl del k-plain");
        await FailAsync("etcdnet load dump.json --overwrite", "keys left out because of their leases: 3");
        await RunAsync("etcdnet load dump.json --overwrite --leases skip");
        Assert.Equal(Kept, await RunAsync(Keys));

        await RunAsync("etcdnet revert k --to-revision 5 --yes --leases detach > printed");
        Assert.Equal("k-leader 1 k-plain 1 k-released 1 k-taken 1\n", await RunAsync(Keys));
        await RunAsync("echo y | bash -c \"$(grep ' etcdnet revert' printed)\"");
        Assert.Equal(Kept, await RunAsync(Keys));
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task Many_keys_return_from_dumps_and_snapshots_within_the_servers_limits(bool isEtcd)
    {
        await StartAsync(isEtcd, "--max-txn-ops=50", "--max-request-bytes=100000");
        await LoadAsync(1500, static i => i < 60 ? 9000 : i % 40);
        await RunAsync("""
            etcdctl get --prefix k > expected; etcdctl get --prefix k -w json > etcdctl.json
            etcdnet dump k dump.json; etcdctl snapshot save backup.db
            for undo in 'etcdnet load etcdctl.json' 'gzip < dump.json | etcdnet load' \
                'etcdnet revert k --source backup.db --yes' 'gzip < dump.json | etcdnet revert k --source - --yes' \
                'gzip < backup.db | etcdnet dump k --source - | etcdnet load --prune --yes'; do
              [ $(etcdctl del --prefix k) = 1500 ]; eval "$undo"; etcdctl get --prefix k | cmp - expected
            done
            etcdctl compaction 9; etcdctl del --prefix k; etcdctl put k0001 other
            """);
        long revision = await RevisionAsync();
        await FailAsync("etcdnet revert k --to-revision 3 --yes", "revision 3 has been compacted");
        await FailAsync("etcdnet revert k --to-revision 9999 --yes", "future revision");
        await FailAsync("etcdnet revert k --to-revision 9999 --source backup.db --yes", "has only the revisions 1 to");
        await FailAsync("etcdnet revert k --source etcdctl.json --yes", "does not name the prefix");
        await FailAsync("head -n -1 dump.json | etcdnet revert k --source - --yes", "expected the complete output");
        await FailAsync("etcdnet revert '' --to-revision 9 --yes", "--all-keys");
        await FailAsync("etcdnet dump k dump.json", "already exists");
        await FailAsync("head -n -1 dump.json | etcdnet load --overwrite", "expected the complete output");
        await FailAsync("etcdnet load dump.json", "needs --overwrite");
        await FailAsync("etcdctl get --prefix k --keys-only -w json | etcdnet load --overwrite", "has no values");
        Assert.Equal(revision, await RevisionAsync());
        await RunAsync("etcdnet load dump.json --overwrite; etcdctl get --prefix k | cmp - expected");
        Assert.Empty(Directory.GetFileSystemEntries(_files.Path, "etcdnet-*"));
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_snapshot_gives_the_same_keys_as_the_history_at_every_revision(bool isEtcd)
    {
        await StartAsync(isEtcd);
        await RunAsync("""
            for step in 'put k2 a' 'put k1 b' 'put k1 c' 'put l d' 'del k2' 'put k2 e' 'del --prefix k' 'put k3 f'; do
              etcdctl $step
            done
            etcdctl compaction 4 --physical; etcdctl snapshot save backup.db; etcdctl del l
            for revision in {4..9}; do
              etcdnet revert k --source backup.db --to-revision $revision --yes
              cmp <(etcdctl get --prefix '') <(etcdctl get --prefix k --rev $revision)
            done
            """);
        await FailAsync("etcdnet revert k --source backup.db --to-revision 3", "has only the revisions 4 to 9");
        await FailAsync("head -c -32 backup.db | etcdnet revert k --source -", "has no checksum");
        await FailAsync("LC_ALL=C sed s/k3/k4/g backup.db | etcdnet revert k --source -", "its SHA-256 is");
    }

    [Theory]
    [InlineData("other", "true", "IDs differ")]
    [InlineData("etcd-cluster", "true", "has no key with the prefix")]
    [InlineData("etcd-cluster", "etcdctl put name production", "about the key name")]
    public async Task A_foreign_snapshot_needs_a_flag_but_the_clusters_own_does_not(
        string token, string firstWrite, string doubt)
    {
        ServerPlace place = ServerPlace.OnLoopback("same");
        LinkPrograms();
        await StartAsync(place, token);
        await RunAsync("etcdctl put name staging; etcdctl snapshot save foreign.db");
        await _server!.DisposeAsync();
        await StartAsync(place, "etcd-cluster");
        await RunAsync($"""
            {firstWrite}; etcdctl put k 1; etcdctl snapshot save own.db; etcdctl del k; etcdctl put k2 1
            etcdctl compaction 4; etcdnet revert k --source own.db --yes
            """);
        await FailAsync("etcdnet revert k --source foreign.db --yes", doubt);
        Assert.Equal("k\n1\n", await RunAsync("etcdctl get --prefix k"));
        await RunAsync("etcdnet revert k --source foreign.db --yes --allow-foreign");
        Assert.Empty(await RunAsync("etcdctl get --prefix k"));
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_value_that_is_too_large_does_not_block_the_other_keys(bool isEtcd)
    {
        await StartAsync(isEtcd, "--max-request-bytes=10000");
        await FailAsync("""
            printf '{"keys":[{"key":"a","value":"%20000s"},{"key":"b","value":"%900000s"},{"key":"c","value":"1"}]}' |
              etcdnet load
            """, "keys that the cluster rejected: 2.");
        Assert.Equal("c\n1\n", await RunAsync("etcdctl get --prefix ''"));
    }

    [Fact]
    public async Task A_killed_dump_leaves_no_file()
    {
        await StartAsync(isEtcd: false);
        Directory.CreateDirectory(_files.At("out"));
        // This endpoint never responds. With --rev, the command connects after it has opened its file.
        using var silent = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start();
        await using Command shell = Start($"""
            ETCDCTL_ENDPOINTS={silent.LocalEndpoint} etcdnet dump k out/dump.json --rev 1 &
            read || kill -9 $!; wait $!
            """);
        using var connection = await silent.AcceptSocketAsync().WaitAsync(s_limit);
        shell.Input.Close();
        Assert.Equal(137, (await shell.FinishAsync(s_limit)).ExitCode);
        Assert.Empty(Directory.GetFileSystemEntries(_files.At("out")));
    }

    [Fact]
    public async Task A_page_that_is_too_large_is_read_in_parts()
    {
        await StartAsync(isEtcd: false);
        await LoadAsync(130, static i => i < 90 ? 1 : 1 << 20);
        await RunAsync("""
            etcdnet dump k dump.json; [ $(wc -l < dump.json) = 132 ]
            etcdnet load dump.json | grep 'Plan: 0 added, 0 changed, 0 deleted'
            """);
    }

    [Fact]
    public async Task A_revert_writes_the_permitted_keys_and_can_be_repeated()
    {
        await StartAsync(isEtcd: false, "--bcrypt-cost=4");
        await LoadAsync(400, static _ => 8);
        string revert = $"etcdnet revert k --to-revision {await RevisionAsync()} --yes --user app:secret > printed";
        await RunAsync("""
            etcdctl get --prefix k > expected; etcdctl del --prefix k
            etcdctl user add root:r; etcdctl user add app:secret; etcdctl role add app; etcdctl user grant-role app app
            etcdctl role grant-permission app read k l; etcdctl role grant-permission app write k0010 l
            etcdctl auth enable
            """);
        await FailAsync(revert, "keys that the cluster rejected: 10.");
        string printed = await RunAsync($"""
            etcdctl --user root:r role grant-permission app readwrite k l; {revert}
            etcdctl --user root:r get --prefix k | cmp - expected; cat printed
            """);
        Assert.Contains("Done: 10 added", printed, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", printed, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("requests-per-second: 10, burst: 1")]
    [InlineData("bytes-per-second: 200KiB")]
    public async Task The_commands_wait_for_a_rate_limit(string limit)
    {
        await File.WriteAllTextAsync(_files.At("policy.yaml"), $"anonymous: {{{limit}}}");
        await StartAsync(isEtcd: false, "--etcdnet-policy-file", _files.At("policy.yaml"));
        await LoadAsync(400, static _ => 1000);
        string printed = await RunAsync("etcdnet revert k --to-revision 1 --yes");
        Assert.Contains("Done: 0 added, 0 changed, 400 deleted", printed, StringComparison.Ordinal);
    }

    private async Task StartAsync(bool isEtcd, params string[] flags)
    {
        LinkPrograms();
        _server = await ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, null, flags);
    }

    private async Task StartAsync(ServerPlace place, string token)
    {
        _server = ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--initial-cluster-token", token);
        await _server.StartAsync();
    }

    private void LinkPrograms()
    {
        ServerTarget.RequireEtcdNet();
        File.CreateSymbolicLink(_files.At("etcdnet"), ServerTarget.EtcdNet.Binary);
        File.CreateSymbolicLink(_files.At("etcdctl"), EtcdCtlPrograms.Newer);
    }

    private async Task LoadAsync(int count, Func<int, int> sizeOf)
    {
        var random = new Random(1);
        var keys = Enumerable.Range(0, count).Select(i =>
        {
            byte[] value = new byte[sizeOf(i)];
            random.NextBytes(value);
            return new { key = $"k{i:d4}", value_base64 = value };
        });
        await File.WriteAllBytesAsync(_files.At("input.json"), JsonSerializer.SerializeToUtf8Bytes(new { keys }));
        await RunAsync("etcdnet load input.json");
    }

    private async Task<long> RevisionAsync() => long.Parse(
        await RunAsync("etcdctl get none -w fields | sed -n 's/^\"Revision\" : //p'"), CultureInfo.InvariantCulture);

    private Command Start(string script) => Command.Start(
        "bash", ["-eo", "pipefail", "-c", $"cd \"$TMPDIR\"; PATH=$PWD:$PATH\n{script}"],
        new Dictionary<string, string>
        {
            ["TMPDIR"] = _files.Path,
            ["ETCDCTL_ENDPOINTS"] = _server!.Endpoint,
            ["ETCDCTL_DIAL_TIMEOUT"] = "1m",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "1m",
        });

    private async Task<string> RunAsync(string script)
    {
        await using Command shell = Start(script);
        CommandResult result = await shell.FinishAsync(s_limit);
        Assert.True(result.ExitCode == 0, $"{script}\n{result}");
        return result.Output;
    }

    private async Task FailAsync(string script, string message)
    {
        await using Command shell = Start(script);
        CommandResult result = await shell.FinishAsync(s_limit);
        Assert.True(result.ExitCode is 1 or 2 && result.Error.Contains(message, StringComparison.Ordinal), $"{result}");
    }
}
