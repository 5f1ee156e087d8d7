using EtcdNet.Configuration.Options;
using EtcdNet.Hosting.Joining;
using EtcdNet.Observability;
using EtcdNet.Platform;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting;

/// <summary>Serves probes and the peer port while no member can start. It writes no files.</summary>
internal sealed class WaitPhase(
    EtcdOptions options, MemberTls tls, IMemberHost owner, TimeProvider time, ServerLog serverLog)
{
    /// <summary>Receives the reason for the wait.</summary>
    public WaitReporter Reporter { get; } = new(time, serverLog.Logger.ForContext<WaitPhase>())
    {
        Logged = reason => owner.Notify(ServiceStates.NoStatus + "Waiting to join a cluster: " + reason),
    };

    /// <summary>Serves until <paramref name="wait"/> has completed.</summary>
    public async Task RunAsync(RequestDelegate peerHandler, Func<Task> wait)
    {
        using var addresses = ListenAddresses.Bind(options, tls, servesGrpc: false);
        int connections = Listeners.ConnectionsMax();
        await using PeerListener peers = Listeners.ForPeers(options, addresses, connections, serverLog);
        await using GrpcHost probes =
            Listeners.ForProbes(options, addresses, tls, connections, serverLog, Reporter.HandleAsync);
        await peers.ServeAsync(peerHandler).ConfigureAwait(false);
        await probes.StartAsync().ConfigureAwait(false);
        // The other members may be started only after this one has reported that it is ready.
        owner.Notify(ServiceStates.Ready);
        await wait().ConfigureAwait(false);
        owner.Notify(ServiceStates.NoStatus);
    }
}
