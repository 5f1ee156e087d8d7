using EtcdNet.Core;
using EtcdNet.Platform;

namespace EtcdNet.Hosting;

/// <summary>The host of a member: the server process, or an application that embeds it.</summary>
internal interface IMemberHost
{
    /// <summary>Cancelled to request a graceful shutdown.</summary>
    CancellationToken Token { get; }

    /// <summary>The signal or other cause of the shutdown, for the log.</summary>
    string? Received { get; }

    /// <summary>
    /// Whether the process continues after the member stops, so that the member must release everything.
    /// </summary>
    bool OutlivesMember { get; }

    /// <summary>Sends a <see cref="ServiceStates"/> state to the service manager.</summary>
    void Notify(string state);

    /// <summary>Called when the member starts to serve clients.</summary>
    void Serving(RunningMember member);
}
