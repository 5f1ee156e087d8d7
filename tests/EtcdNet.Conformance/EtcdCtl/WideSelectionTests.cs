using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Tests that a slip in the arguments does not select more keys than the user meant.</summary>
public sealed class WideSelectionTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_wide_selection_needs_a_flag_except_in_the_link(bool isEtcd)
    {
        ServerTarget.RequireEtcdNet();
        await using var server = await ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet);
        using var shell = new ToolShell(usesEtcdNet: true, server.Endpoint);
        const string Fill = @"printf '\nput a 1\nput b 1\nput c 1\nput ""\\xff\\xff"" 1\n\n\n' | etcdctl txn > log";
        await shell.RunAsync($"{Fill}; etcdctl role add r");
        (string Script, string Error)[] slips =
        [
            ("etcdnet del --prefix ''", "needs --all-keys"),
            ("etcdnet del --prefix '' --range --all-keys=false", "needs --all-keys"),
            ("etcdnet del a c", "needs --range"),
            ("etcdnet del a c --prefix=false --all-keys", "needs --range"),
            ("etcdnet del '' c --range", "key is not provided"),
            ("etcdnet del '' --prefix=false", "key is not provided"),
            (@"printf '\ndel """" --prefix\n\n\n' | etcdnet txn", "needs --all-keys"),
            (@"printf '\n\ndel a c\n\n' | etcdnet txn", "needs --range"),
            ("etcdnet role grant-permission r read '' --prefix", "needs --all-keys"),
            ("etcdnet check perf --prefix ''", "--prefix is empty"),
        ];
        foreach ((string script, string error) in slips)
        {
            CommandResult result = await shell.RunAsync(script);
            Assert.True(result.ExitCode != 0 && result.Error.Contains(error, StringComparison.Ordinal), $"{result}");
        }

        CommandResult meant = await shell.RunAsync($"""
            etcdnet del --prefix '' --all-keys
            for words in "net del '' --from-key" "ctl del --prefix ''" 'net del a c --range' 'ctl del a c' \
                "net del a '' --range" "net del a ''" "ctl del --prefix $'\xff'"; do
              {Fill}; eval "etcd$words" | head -1
            done
            etcdnet role grant-permission r read '' --prefix --all-keys
            """);
        Assert.Equal("4\n4\n4\n2\n2\n1\n1\n1\nRole r updated\n", meant.Output);
    }
}
