using System.Runtime.InteropServices;

namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Turns SIGTERM and SIGINT into a cancellation token. The first signal requests a graceful shutdown, and the second
/// terminates the process. A child process of the <c>local-cluster</c> command leaves Ctrl+C to its parent. It also
/// stops when its standard input closes, which happens when the parent exits.
/// </summary>
public sealed class ShutdownSignals : IDisposable
{
    /// <summary>The environment variable that makes a child process stop when its standard input closes.</summary>
    public const string ParentVariable = "ETCDNET_STOP_WITH_INPUT";

    private readonly CancellationTokenSource source = new();
    private readonly PosixSignalRegistration[] registrations;
    private readonly bool hasParent;

    /// <summary>Registers the signal handlers.</summary>
    /// <param name="parent">The stream that the parent process holds open; null if there is no such parent.</param>
    public ShutdownSignals(Stream? parent = null)
    {
        hasParent = parent is not null;
        registrations =
        [
            PosixSignalRegistration.Create(PosixSignal.SIGTERM, Handle),
            PosixSignalRegistration.Create(PosixSignal.SIGINT, Handle),
        ];
        if (parent is not null)
            new Thread(() => StopAtEnd(parent)) { IsBackground = true, Name = "parent" }.Start();
    }

    /// <summary>Cancelled by the first signal.</summary>
    public CancellationToken Token => source.Token;

    /// <summary>Name of the first signal, for the log.</summary>
    public string? Received { get; private set; }

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var registration in registrations) registration.Dispose();
        source.Dispose();
    }

    private void Handle(PosixSignalContext context)
    {
        if (hasParent && context.Signal == PosixSignal.SIGINT)
        {
            context.Cancel = true;
            return;
        }
        // Leave a second signal to the runtime's default handling, which terminates the process immediately.
        if (Received is not null) return;
        Received = context.Signal == PosixSignal.SIGTERM ? "terminated" : "interrupt";
        context.Cancel = true;
        source.Cancel();
    }

    private void StopAtEnd(Stream parent)
    {
        while (parent.ReadByte() >= 0)
        {
        }
        if (Received is not null) return;
        Received = "terminated";
        try
        {
            source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The process is already exiting.
        }
    }
}
