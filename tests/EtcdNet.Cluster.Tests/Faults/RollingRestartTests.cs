using System.Globalization;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Tests graceful restarts with Go clients that use password authentication.</summary>
[DependsOnTime]
public sealed class RollingRestartTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Authenticated_watches_leases_and_locks_survive_a_rolling_restart()
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet, Flags = ["--bcrypt-cost", "4"] });
        ClusterMember leader = await cluster.LeaderAsync();
        await EnableAuthAsync(cluster);
        // Versions 3.4 and 3.5 of the client log in differently.
        await using var older = new AuthenticatedClients(ServerTarget.Installed, "older", cluster.Endpoints);
        await using var newer = new AuthenticatedClients(ServerTarget.Oracle, "newer", cluster.Endpoints);
        try
        {
            await Task.WhenAll(older.StartAsync(leader.Server.Endpoint), newer.StartAsync(leader.Server.Endpoint));
            var values = new List<string>();
            foreach (ClusterMember member in cluster.Members.OrderByDescending(member => member == leader))
            {
                Assert.Equal(0, await member.Server.TerminateAsync());
                await member.Server.StartAsync();
                values.Add($"after-{member}");
                await Task.WhenAll(older.PutAsync(values[^1]), newer.PutAsync(values[^1]));
            }

            await Task.WhenAll(older.VerifyAsync(values), newer.VerifyAsync(values));
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    private static async Task EnableAuthAsync(ProcessCluster cluster)
    {
        string[] commands =
        [
            "user add root:root", "user grant-role root root", "user add app:app", "role add app",
            "role grant-permission --prefix app readwrite app/", "user grant-role app app", "auth enable",
        ];
        foreach (string command in commands)
            await EtcdCtl.UntilDoneAsync(cluster.Endpoints, command.Split(' '));
    }

    /// <summary>The long-running commands of one version of etcdctl, all with <c>--user</c>.</summary>
    private sealed class AuthenticatedClients(ServerTarget release, string name, string endpoints) : IAsyncDisposable
    {
        private readonly string _program = release.Tool("etcdctl");
        private readonly string _key = $"app/{name}/key";
        private readonly string _lock = $"app/{name}/lock";
        private readonly Dictionary<string, Command> _commands = [];

        private Command[] Watches => [_commands["watch"], _commands["watch of one member"]];

        /// <summary>Returns when the watches are established, the lease is renewed and the lock has a waiter.</summary>
        public async Task StartAsync(string oneEndpoint)
        {
            Start("watch", endpoints, "watch", "--rev", "1", _key);
            Start("watch of one member", oneEndpoint, "watch", "--rev", "1", _key);
            await PutAsync("before");
            await ExpectEventAsync("before");
            string lease = (await RunAsync("lease", "grant", "10")).Output.Split(' ')[1];
            await Start("keep-alive", endpoints, "lease", "keep-alive", lease).ReadLineAsync(s_limit);
            await Start("holder", endpoints, "lock", _lock).ReadLineAsync(s_limit);
            Start("waiter", endpoints, "lock", _lock);
            await Deadline.UntilAsync(async () => await CountLockKeysAsync() == 2, s_limit);
        }

        public Task<CommandResult> PutAsync(string value) => RunAsync("put", _key, value);

        public async Task VerifyAsync(IEnumerable<string> values)
        {
            _commands["keep-alive"].TakeLines();
            foreach (string value in values)
                await ExpectEventAsync(value);
            string renewal = await _commands["keep-alive"].ReadLineAsync(s_limit);
            Assert.EndsWith("keepalived with TTL(10)", renewal, StringComparison.Ordinal);

            Assert.Equal(2, await CountLockKeysAsync());
            Assert.Empty(_commands["waiter"].TakeLines());
            // On SIGTERM the holder unlocks. Had it lost its session, it would have exited with an error.
            Command holder = _commands["holder"];
            await Command.RunAsync("sh", ["-c", string.Create(CultureInfo.InvariantCulture, $"kill {holder.Id}")]);
            CommandResult held = await holder.FinishAsync(s_limit);
            Assert.True(held.ExitCode == 0, held.Error);
            Assert.StartsWith(_lock, await _commands["waiter"].ReadLineAsync(s_limit), StringComparison.Ordinal);
        }

        public async ValueTask DisposeAsync()
        {
            foreach (Command command in _commands.Values)
                await command.DisposeAsync();
        }

        private static string[] Flags(string to) =>
            ["--endpoints", to, "--user", "app:app", "--dial-timeout", "30s", "--command-timeout", "30s"];

        private Command Start(string role, string to, params string[] arguments) =>
            _commands[role] = Command.Start(_program, [.. Flags(to), .. arguments]);

        private async Task<CommandResult> RunAsync(params string[] arguments)
        {
            CommandResult result =
                await Command.RunAsync(_program, [.. Flags(endpoints), .. arguments], limit: s_limit);
            Assert.True(result.ExitCode == 0, result.Error);
            return result;
        }

        private async Task<int> CountLockKeysAsync() =>
            (await RunAsync("get", "--prefix", "--keys-only", _lock)).Lines.Length;

        private async Task ExpectEventAsync(string value)
        {
            foreach (Command watch in Watches)
            {
                // A member that shuts down sends the current revision to its watchers.
                string first;
                do
                    first = await watch.ReadLineAsync(s_limit);
                while (first.StartsWith("progress notify: ", StringComparison.Ordinal));
                Assert.Equal("PUT", first);
                foreach (string line in (string[])[_key, value])
                    Assert.Equal(line, await watch.ReadLineAsync(s_limit));
            }
        }
    }
}
