using EtcdNet.Core;
using EtcdNet.Platform;

namespace EtcdNet.Hosting;

/// <summary>
/// Hosts a member in the server process, which stops on signals, exits with the member and may run under systemd.
/// </summary>
internal sealed class ServiceProcess(ShutdownSignals signals) : IMemberHost
{
    /// <inheritdoc/>
    public CancellationToken Token => signals.Token;

    /// <inheritdoc/>
    public string? Received => signals.Received;

    /// <inheritdoc/>
    public bool OutlivesMember => false;

    /// <inheritdoc/>
    public void Notify(string state) => SystemdNotifier.Notify(state);

    /// <inheritdoc/>
    public void Serving(RunningMember member)
    {
        // Nothing to do: the code that starts the member already logs that it is serving.
    }
}
