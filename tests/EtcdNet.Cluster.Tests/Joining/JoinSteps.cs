using System.Text.Json;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary>Operates a cluster through the command line, as the tests of automatic joining do.</summary>
internal static class JoinSteps
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(150);

    extension(ProcessCluster cluster)
    {
        /// <summary>Starts or restarts members without waiting for them.</summary>
        public async Task LaunchAsync(int[] members, params string[] flags)
        {
            await cluster.KillAsync(members);
            foreach (int i in members)
                await cluster.Members[i].LaunchAsync(flags);
        }

        public Task KillAsync(params int[] members) =>
            Task.WhenAll(members.Select(i => cluster.Members[i].StopAsync()));

        public async Task LoseVolumesAsync(params int[] members)
        {
            await cluster.KillAsync(members);
            await Task.WhenAll(members.Select(i => cluster.Members[i].WipeAsync()));
        }

        /// <summary>Runs a client command with one member as its endpoint. Later flags override earlier ones.</summary>
        public Task<CommandResult> RunAsync(int member, params string[] arguments) => Command.RunAsync(
            ServerTarget.EtcdNet.Binary,
            ["--endpoints", cluster[member].ClientUrl.OriginalString, .. cluster.ToolFlags, .. arguments],
            limit: s_limit);

        /// <summary>Repeats a client command until it succeeds, and returns its output.</summary>
        public async Task<string> SucceedAsync(int member, params string[] arguments) =>
            (await cluster.UntilAsync(() => cluster.RunAsync(member, arguments), static result => result.ExitCode == 0))
            .Output.Trim();

        /// <summary>Repeats an etcdctl command until it succeeds, or its error shows that it did.</summary>
        public Task EtcdctlAsync(int[] members, params string[] arguments) => cluster.UntilAsync(
            () => EtcdCtl.TryAsync(
                string.Join(',', members.Select(i => cluster[i].ClientUrl.OriginalString)),
                [.. cluster.ToolFlags, .. arguments]),
            static result => result.ExitCode == 0 || result.Error.Contains("already exists", StringComparison.Ordinal));

        /// <summary>Asserts the value of <c>key</c> with a linearizable read on the first three members.</summary>
        public async Task AllHaveAsync(string value)
        {
            for (int member = 0; member < 3; member++)
                Assert.Equal(value, await cluster.SucceedAsync(member, "get", "key", "--print-value-only"));
        }

        /// <summary>Waits until a member reports a reason in its metrics, and a text in its health.</summary>
        public async Task WaitsAsync(int member, string label, string text = "")
        {
            await cluster.UntilAsync(() => cluster.RunAsync(member, "health"),
                result => result.Error.Contains("waiting to join a cluster: ") && result.Error.Contains(text));
            await cluster.UntilAsync(
                () => cluster[member].MetricsAsync(), all => all.Contains($"join_waiting{{reason=\"{label}\"}} 1"));
        }

        /// <summary>Waits until the cluster consists of the first members, all voting. Returns their IDs.</summary>
        public async Task<ulong[]> VotersAsync(int count)
        {
            CommandResult status = await cluster.UntilAsync(() => cluster.RunAsync(0, "status", "-w", "json"), result =>
                result.ExitCode == 0
                && Column(result, "name").SequenceEqual(cluster.Places.Take(count).Select(static p => p.Name))
                && Column(result, "role").Order()
                    .SequenceEqual([.. Enumerable.Repeat("follower", count - 1), "leader"]));
            return [.. Column(status, "id").Select(ulong.Parse)];

            static IEnumerable<string> Column(CommandResult result, string name) =>
                JsonElement.Parse(result.Output).GetProperty("members").EnumerateArray()
                    .Select(member => member.TryGetProperty(name, out JsonElement value) ? value.ToString() : "");
        }

        /// <summary>Repeats an observation until it meets a condition. A failure includes the members' logs.</summary>
        public Task<T> UntilAsync<T>(Func<Task<T>> observe, Func<T, bool> condition) => Deadline.UntilAsync(
            observe, condition, s_limit, seen => $"something other than {seen}\n" + string.Join('\n', cluster.Members
                .SelectMany(static member => member.Log.Split('\n').TakeLast(25).Prepend($"{member}:"))));
    }
}
