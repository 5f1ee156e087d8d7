using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The members m0, m1 and so on, which a test can restart with other programs and flags.</summary>
internal sealed class DoctorCluster : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly ServerProcess?[] _members;

    /// <summary>Chooses the ports of the members, but does not start them.</summary>
    public DoctorCluster(string product, int count, string peerScheme = "http")
    {
        ServerPlace[] places =
        [
            .. Enumerable.Range(0, count).Select(static index => ServerPlace.OnLoopback($"m{index}"))
                .Select(place => place with { PeerUrl = peerScheme + place.PeerUrl["http".Length..] }),
        ];
        string cluster = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        Places = [.. places.Select(place => place with { InitialCluster = cluster })];
        Targets = [.. places.Select(_ => DoctorClient.Target(product))];
        _members = new ServerProcess?[count];
    }

    /// <summary>The places for the next start of each member.</summary>
    public ServerPlace[] Places { get; }

    /// <summary>The programs for the next start of each member.</summary>
    public ServerTarget[] Targets { get; }

    /// <summary>A doctor that knows only m0.</summary>
    public DoctorClient Doctor => new("--endpoints", Places[0].Endpoint);

    public ServerProcess this[int index] => _members[index]!;

    /// <summary>Returns a path in the cluster's directory. A member's name is that of its data directory.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>Starts or restarts all members, and waits until they serve clients.</summary>
    public async Task StartAllAsync(params string[] flags)
    {
        for (int index = 0; index < _members.Length; index++)
            await LaunchAsync(index, flags);
        await Task.WhenAll(_members.Select(static member => member!.WaitUntilReadyAsync()));
    }

    /// <summary>Starts or restarts a member, and waits until it serves clients.</summary>
    public async Task StartAsync(int index, params string[] flags)
    {
        await LaunchAsync(index, flags);
        await this[index].WaitUntilReadyAsync();
    }

    /// <summary>Starts or restarts a member without waiting.</summary>
    public async Task LaunchAsync(int index, params string[] flags)
    {
        await StopAsync(index);
        _members[index] = ServerProcess.Create(Targets[index], Places[index], At(Places[index].Name), flags);
        this[index].Launch();
    }

    /// <summary>Kills a member if it runs, and optionally deletes its data.</summary>
    public async Task StopAsync(int index, bool wipe = false)
    {
        if (_members[index] is { } member)
            await member.DisposeAsync();
        if (wipe)
            Directory.Delete(At(Places[index].Name), recursive: true);
    }

    /// <summary>Repeats an etcdctl command at m0 until it succeeds, or its error shows that it did.</summary>
    public Task EtcdctlAsync(string arguments, string? done = null) => Deadline.UntilAsync(
        async () =>
        {
            CommandResult result = await Command.RunAsync(
                EtcdCtlPrograms.Newer, [.. arguments.Split(' '), "--endpoints", Places[0].Endpoint]);
            return result.ExitCode == 0 || (done is not null && result.Error.Contains(done, StringComparison.Ordinal));
        },
        DoctorClient.Limit, arguments);

    /// <summary>Enables authentication, with the password <c>secret</c> for root.</summary>
    public async Task EnableAuthenticationAsync()
    {
        await EtcdctlAsync("user add root:secret", done: "already exists");
        await EtcdctlAsync("user grant-role root root");
        await EtcdctlAsync("auth enable", done: "user name is empty");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        for (int index = 0; index < _members.Length; index++)
            await StopAsync(index);
        _directory.Dispose();
    }
}
