using System.Net.Sockets;
using EtcdNet.Core;
using EtcdNet.Hosting;
using EtcdNet.Platform;
using Microsoft.Extensions.Hosting.Systemd;

namespace EtcdNet.Cli;

/// <summary>
/// Hosts a member in the server process, which stops on signals, exits with the member and may run under systemd.
/// </summary>
internal sealed class ServiceProcess(ShutdownSignals signals) : IMemberHost
{
    private readonly SystemdNotifier _systemd = new();

    /// <inheritdoc/>
    public CancellationToken Token => signals.Token;

    /// <inheritdoc/>
    public string? Received => signals.Received;

    /// <inheritdoc/>
    public bool OutlivesMember => false;

    /// <inheritdoc/>
    public void Notify(string state)
    {
        try
        {
            _systemd.Notify(new ServiceState(state));
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            // NOTIFY_SOCKET can be inherited from another service, and a wrong value must not stop the member.
        }
    }

    /// <inheritdoc/>
    public void Serving(RunningMember member)
    {
        // Nothing to do: the code that starts the member already logs that it is serving.
    }
}
