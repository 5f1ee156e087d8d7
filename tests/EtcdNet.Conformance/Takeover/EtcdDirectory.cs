using EtcdNet.Conformance.Maintenance;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Takeover;

/// <summary>A workspace in which a real etcd runs first and EtcdNet then imports its data directory.</summary>
internal sealed class EtcdDirectory : IDisposable
{
    private readonly TempDirectory _directory = new();

    /// <summary>The name and addresses that both servers use.</summary>
    public ServerPlace Place { get; } = ServerPlace.OnLoopback("moved");

    /// <summary>Returns the names and addresses for a three-member cluster.</summary>
    public static ServerPlace[] ThreePlaces()
    {
        ServerPlace[] places = [.. Enumerable.Range(1, 3).Select(static i => ServerPlace.OnLoopback($"m{i}"))];
        string all = string.Join(',', places.Select(static place => place.InitialCluster));
        return [.. places.Select(place => place with { InitialCluster = all })];
    }

    /// <summary>Returns a path inside the workspace.</summary>
    public string At(string name) => _directory.At(name);

    /// <summary>Copies the current contents of a server's data directory.</summary>
    public async Task<string> CopyAsync(ServerProcess server, string name)
    {
        CommandResult copied = await Command.RunAsync("cp", ["-a", server.DataDirectory, At(name)], limit: TimeSpan.FromSeconds(60));
        Assert.True(copied.ExitCode == 0, copied.Error);
        return At(name);
    }

    /// <summary>Creates a server without starting it.</summary>
    public ServerProcess Create(ServerTarget target, string dataDirectory, params string[] arguments) =>
        ServerProcess.Create(target, Place, Path.Combine(_directory.Path, dataDirectory), arguments);

    /// <summary>Starts EtcdNet on etcd's data directory.</summary>
    public async Task<ServerProcess> TakeOverAsync(string dataDirectory, params string[] arguments)
    {
        ServerProcess server = Create(ServerTarget.UnderTest, dataDirectory, arguments);
        try
        {
            await server.StartAsync();
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Reports a server's contents and members, which must be unchanged by an import.</summary>
    public static async Task<string> ReportAsync(ServerProcess server, params long[] revisions)
    {
        using var client = new EtcdClient(server.ClientUrl);
        return await ServerContents.ReportAsync(client, revisions);
    }

    /// <inheritdoc/>
    public void Dispose() => _directory.Dispose();
}
