using System.Text;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Tls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Compares <c>put</c>, <c>get</c>, <c>del</c> and <c>watch</c> with etcdctl, on EtcdNet and etcd.</summary>
public sealed class KeyCommandTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_output_is_that_of_etcdctl_with_tls_and_authentication(bool ofEtcd)
    {
        ServerTarget.RequireEtcdNet();
        using var authority = new TestCertificates();
        await using SecureServer server = await SecureServer.StartAsync(
            ofEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, authority, "--bcrypt-cost=4");
        using var client = new EtcdClient(server.Process.ClientUrl);
        await client.LeaseGrantAsync(new LeaseGrantRequest { ID = 0xab, TTL = 600 });
        await ServerContents.AddUsersAsync(client);
        await ServerContents.AskAsync<AuthEnableResponse>(client, "AuthEnable", new AuthEnableRequest());
        string flags =
            $"--dial-timeout 30s --command-timeout 30s --cacert {authority.Authority} --user root:secret --endpoints";
        string dead = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        string ours = $"{PseudoTerminal.EtcdNetLine()} $ARGUMENTS {flags} {dead},{server.Url}";
        string theirs = $"{EtcdCtlPrograms.Newer} $ARGUMENTS {flags} {server.Url}";

        Assert.Equal("OK\n", await ShellAsync($@"printf '\377\000\033\r\n' | {ours}", "put k/binary"));
        Assert.Equal("OK\n", await ShellAsync(ours, "put k/leased é --lease ab"));
        Assert.Equal("\u00ff\0\e\r\n\n", await ShellAsync(theirs, "get k/binary --print-value-only"));
        string[] reads =
        [
            "get k/ --prefix", "get k/ --prefix -w json", "get k/ k0 --limit 1 -w json", "get k --prefix --keys-only",
            "get k/ --prefix --rev 2 --print-value-only --consistency s", "get none -w json", "del none -w json",
        ];
        foreach (string read in reads)
            Assert.Equal(await ShellAsync(theirs, read), await ShellAsync(ours, read));
        Assert.Equal("2\n", await ShellAsync(ours, "del k/ --prefix"));
        Assert.Equal(await FirstEventsAsync(theirs), await FirstEventsAsync(ours));
    }

    [Fact]
    public async Task A_watch_survives_a_restart_and_ends_quietly()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        string[] watch = ["watch", "k", "--rev=1", "--endpoints", server.Endpoint];
        await using Command interrupted =
            Command.Start("env", ["--default-signal=INT", ServerTarget.EtcdNet.Binary, .. watch]);
        await PutAsync("1");
        await ExpectAsync("1");
        await server.KillAsync();
        await server.StartAsync();
        await PutAsync("2");
        await ExpectAsync("2");
        await Command.RunAsync("sh", ["-c", $"kill -INT {interrupted.Id}"]);
        CommandResult result = await interrupted.FinishAsync(s_limit);
        Assert.Equal((130, ""), (result.ExitCode, result.Output));
        Assert.DoesNotContain("Error", result.Error, StringComparison.Ordinal);

        // The reader has closed the pipe before the watch starts.
        string line = $"exec 3> >(:); wait $!; {PseudoTerminal.EtcdNetLine(watch)} >&3";
        Assert.Equal(new CommandResult(0, "", ""), await Command.RunAsync("bash", ["-c", line], limit: s_limit));

        Task<string> PutAsync(string value) =>
            EtcdNetCommand.SucceedAsync("put", "k", value, "--endpoints", server.Endpoint);

        async Task ExpectAsync(string value)
        {
            foreach (string expected in new[] { "PUT", "k", value })
                Assert.Equal(expected, await interrupted.ReadLineAsync(s_limit));
        }
    }

    /// <summary>Returns the first JSON line of a watch, which holds the puts and the deletes.</summary>
    private static async Task<string> FirstEventsAsync(string line)
    {
        await using Command watch = Command.Start(
            "sh", ["-c", $"ARGUMENTS='watch k/ --prefix --rev 1 -w json'; exec {line}"], EtcdCtlPrograms.Environment);
        return await watch.ReadLineAsync(s_limit);
    }

    /// <summary>Runs a shell command and returns its exact output, with one character for each byte.</summary>
    private static async Task<string> ShellAsync(string line, string arguments)
    {
        CommandResult result = await Command.RunAsync(
            "bash",
            ["-c", $"set -o pipefail; ARGUMENTS='{arguments}'; {line} | base64"],
            environment: EtcdCtlPrograms.Environment,
            limit: s_limit);
        Assert.True(result.ExitCode == 0, $"{arguments}: {result.Error}");
        return Encoding.Latin1.GetString(Convert.FromBase64String(result.Output));
    }
}
