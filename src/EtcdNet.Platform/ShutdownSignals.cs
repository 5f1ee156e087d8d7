using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>
/// Turns SIGTERM and SIGINT into a cancellation token. The first signal requests a graceful shutdown. Repeated signals
/// are ignored, except for a later Ctrl+C, which terminates the process. A child process of the <c>local-cluster</c>
/// command leaves Ctrl+C to its parent. It also stops when its standard input closes, which happens when the parent
/// exits.
/// </summary>
public sealed class ShutdownSignals : IDisposable
{
    /// <summary>The environment variable that makes a child process stop when its standard input closes.</summary>
    public const string ParentVariable = "ETCDNET_STOP_WITH_INPUT";

    // The garbage collector would remove a registration that nothing refers to.
    private static readonly ConcurrentQueue<PosixSignalRegistration[]> keptUntilExit = new();

    // The source is not disposed, because a signal can arrive at any time.
    private readonly CancellationTokenSource source = new();
    private readonly StopRequest request = new(TimeProvider.System);
    private readonly PosixSignalRegistration[] registrations;
    private readonly bool hasParent;
    private readonly bool allowsAbort;

    /// <summary>Registers the signal handlers.</summary>
    /// <param name="parent">The stream that the parent process holds open; null if there is no such parent.</param>
    /// <param name="allowsAbort">Whether a later Ctrl+C terminates the process.</param>
    public ShutdownSignals(Stream? parent = null, bool allowsAbort = true)
    {
        hasParent = parent is not null;
        this.allowsAbort = allowsAbort;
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

    /// <summary>The first signal; null if there has been none.</summary>
    public PosixSignal? First => request.First;

    /// <summary>Name of the first signal, for the log.</summary>
    public string? Received => First switch
    {
        null => null,
        PosixSignal.SIGINT => "interrupt",
        _ => "terminated",
    };

    /// <summary>
    /// Removes the handlers, unless a stop was requested. The process then still has to flush its log and return its
    /// exit code, which a repeated signal must not prevent.
    /// </summary>
    public void Dispose()
    {
        if (First is not null)
            keptUntilExit.Enqueue(registrations);
        else
            Array.ForEach(registrations, static registration => registration.Dispose());
    }

    private void Handle(PosixSignalContext context)
    {
        context.Cancel = true;
        if (hasParent && context.Signal == PosixSignal.SIGINT)
            return;
        // The runtime's default handling terminates the process immediately.
        if (request.Add(context.Signal) && allowsAbort)
            context.Cancel = false;
        else
            source.Cancel();
    }

    private void StopAtEnd(Stream parent)
    {
        while (parent.ReadByte() >= 0)
        {
        }
        request.Add(PosixSignal.SIGTERM);
        source.Cancel();
    }
}
