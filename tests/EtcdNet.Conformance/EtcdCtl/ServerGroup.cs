using System.Collections;
using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>The members of one cluster, named m0, m1 and so on.</summary>
internal sealed class ServerGroup : IReadOnlyList<ServerProcess>, IAsyncDisposable
{
    private readonly ServerProcess[] _members;

    private ServerGroup(ServerProcess[] members) => _members = members;

    /// <inheritdoc/>
    public int Count => _members.Length;

    /// <inheritdoc/>
    public ServerProcess this[int index] => _members[index];

    /// <summary>Starts a new cluster and waits until all members serve clients.</summary>
    public static Task<ServerGroup> StartAsync(int count, params string[] extraArguments) => StartAsync(ServerTarget.UnderTest, count, extraArguments);

    /// <summary>
    /// Starts a new cluster of the given server implementation and waits until all members serve clients.
    /// </summary>
    public static Task<ServerGroup> StartAsync(ServerTarget target, int count, params string[] extraArguments)
    {
        var places = Enumerable.Range(0, count).Select(static n => ServerPlace.OnLoopback(string.Create(CultureInfo.InvariantCulture, $"m{n}"))).ToList();
        var cluster = string.Join(',', places.Select(static p => $"{p.Name}={p.PeerUrl}"));
        return StartAsync(places.Select(p => ServerProcess.Create(target, p with { InitialCluster = cluster }, extraArguments: extraArguments)));
    }

    /// <summary>Starts the members of a new cluster and waits until all serve clients.</summary>
    public static async Task<ServerGroup> StartAsync(IEnumerable<ServerProcess> members)
    {
        var group = new ServerGroup([.. members]);
        try
        {
            await Task.WhenAll(group.Select(static m => m.StartAsync()));
            return group;
        }
        catch
        {
            await group.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc/>
    public IEnumerator<ServerProcess> GetEnumerator() => _members.AsEnumerable().GetEnumerator();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
            await member.DisposeAsync();
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
