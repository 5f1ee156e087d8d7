using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>An EtcdNet member with the v2 API, shared by the tests of a class.</summary>
public sealed class V2ServerFixture : IAsyncLifetime
{
    private ServerProcess? _server;

    /// <summary>The running server.</summary>
    public ServerProcess Server => _server ?? throw new InvalidOperationException("the server is not started yet");

    /// <inheritdoc/>
    public async ValueTask InitializeAsync() => _server = await V2Connection.StartServerAsync(ServerTarget.EtcdNet);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await Server.DisposeAsync();
}
