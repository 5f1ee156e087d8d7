using System.Text.Json;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary>The members etcd-0, etcd-1 and so on, which tests operate through the command line.</summary>
internal sealed class JoinCluster : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(150);
    private readonly ServerTarget _target = ServerTarget.EtcdNet;
    private readonly TempDirectory _directory = new();
    private readonly ServerProcess?[] _members;
    private readonly ClusterSecurity? _security;
    private readonly string[] _serverFlags = [];
    private readonly string[] _clientFlags = [];

    /// <param name="count">The number of members, which are not started yet.</param>
    /// <param name="listed">How many of them <see cref="Join"/> and <see cref="Static"/> name.</param>
    /// <param name="isSecure">Whether to use mutual TLS and a root password instead of a token.</param>
    public JoinCluster(int count, int listed, bool isSecure = false)
    {
        string scheme = isSecure ? "https" : "http";
        _members = new ServerProcess?[count];
        Places =
        [
            .. Enumerable.Range(0, count).Select(static i => ServerPlace.OnLoopback($"etcd-{i}")).Select(place =>
                place with { PeerUrl = scheme + place.PeerUrl[4..], ClientScheme = scheme, InitialCluster = "" }),
        ];
        Static = ["--initial-cluster", string.Join(',', Places[..listed].Select(static p => $"{p.Name}={p.PeerUrl}"))];
        Join = ["--etcdnet-join", string.Join(',', Places[..listed].Select(static place => place.PeerUrl))];
        if (isSecure)
        {
            _security = new ClusterSecurity();
            _serverFlags = _security.ServerFlags("127.0.0.1");
            _clientFlags = [.. _security.ToolFlags("operator"), "--user", $"root:{ClusterSecurity.Password}"];
        }
        else
        {
            File.WriteAllText(At("token"), "the token of this test cluster\n");
            Join = [.. Join, "--etcdnet-join-token-file", At("token")];
        }
    }

    public ServerPlace[] Places { get; }

    /// <summary>The flags for automatic joining.</summary>
    public string[] Join { get; }

    /// <summary>The flags for etcd's static bootstrap.</summary>
    public string[] Static { get; }

    public ServerProcess this[int member] => _members[member]!;

    /// <summary>Returns a path in the cluster's directory. A member's name is that of its data directory.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>Starts or restarts members without waiting for them.</summary>
    public async Task LaunchAsync(int[] members, params string[] flags)
    {
        await KillAsync(members);
        foreach (int i in members)
        {
            _members[i] = ServerProcess.Create(_target, Places[i], At($"etcd-{i}"), [.. _serverFlags, .. flags]);
            this[i].Launch();
        }
    }

    public async Task KillAsync(params int[] members)
    {
        foreach (int i in members.Where(i => _members[i] is not null))
            await this[i].DisposeAsync();
    }

    public async Task LoseVolumesAsync(params int[] members)
    {
        await KillAsync(members);
        foreach (int i in members)
            Directory.Delete(this[i].DataDirectory, recursive: true);
    }

    public Task EnableAuthenticationAsync() => _security!.EnableAuthenticationAsync(this[0].ClientUrl);

    /// <summary>Runs a client command with one member as its endpoint. Later flags override earlier ones.</summary>
    public Task<CommandResult> RunAsync(int member, params string[] arguments) => Command.RunAsync(_target.Binary,
        ["--endpoints", this[member].ClientUrl.OriginalString, .. _clientFlags, .. arguments], null, null, s_limit);

    /// <summary>Repeats a client command until it succeeds, and returns its output.</summary>
    public async Task<string> SucceedAsync(int member, params string[] arguments) =>
        (await UntilAsync(() => RunAsync(member, arguments), static result => result.ExitCode == 0)).Output.Trim();

    /// <summary>Repeats an etcdctl command until it succeeds, or its error shows that it did.</summary>
    public Task EtcdctlAsync(int[] members, params string[] arguments) => UntilAsync(
        () => EtcdCtl.TryAsync(
            string.Join(',', members.Select(i => this[i].ClientUrl.OriginalString)), [.. _clientFlags, .. arguments]),
        static result => result.ExitCode == 0 || result.Error.Contains("already exists", StringComparison.Ordinal));

    /// <summary>Asserts the value of <c>key</c> with a linearizable read on each of the first three members.</summary>
    public async Task AllHaveAsync(string value)
    {
        for (int member = 0; member < 3; member++)
            Assert.Equal(value, await SucceedAsync(member, "get", "key", "--print-value-only"));
    }

    /// <summary>Waits until a member reports a reason in its metrics, and a text through the health command.</summary>
    public async Task WaitsAsync(int member, string label, string text = "")
    {
        await UntilAsync(() => RunAsync(member, "health"),
            result => result.Error.Contains("waiting to join a cluster: ") && result.Error.Contains(text));
        await UntilAsync(this[member].MetricsAsync, all => all.Contains($"join_waiting{{reason=\"{label}\"}} 1"));
    }

    /// <summary>Waits until the cluster consists of exactly the first members, all voting. Returns their IDs.</summary>
    public async Task<ulong[]> VotersAsync(int count)
    {
        CommandResult status = await UntilAsync(() => RunAsync(0, "status", "-w", "json"), result =>
            result.ExitCode == 0 && Column(result, "name").SequenceEqual(Places[..count].Select(static p => p.Name))
            && Column(result, "role").Order().SequenceEqual([.. Enumerable.Repeat("follower", count - 1), "leader"]));
        return [.. Column(status, "id").Select(ulong.Parse)];

        static IEnumerable<string> Column(CommandResult result, string name) =>
            JsonElement.Parse(result.Output).GetProperty("members").EnumerateArray()
                .Select(member => member.TryGetProperty(name, out JsonElement value) ? value.ToString() : "");
    }

    /// <summary>Repeats an observation until it meets a condition. A failure includes the members' logs.</summary>
    public async Task<T> UntilAsync<T>(Func<Task<T>> observe, Func<T, bool> condition)
    {
        // Most observations start a process, so this polls less often than Deadline.
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        using var limit = new CancellationTokenSource(s_limit);
        T seen;
        while (!condition(seen = await observe()))
        {
            if (limit.IsCancellationRequested)
            {
                Assert.Fail($"Last seen: {seen}\n" + string.Join('\n', _members.OfType<ServerProcess>()
                    .SelectMany(static member => member.Log.Split('\n').TakeLast(25).Prepend($"{member.Name}:"))));
            }
            await timer.WaitForNextTickAsync();
        }
        return seen;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await KillAsync([.. Enumerable.Range(0, _members.Length)]);
        _security?.Dispose();
        _directory.Dispose();
    }
}
