using System.Runtime.InteropServices;

namespace EtcdNet.Operations.Migration;

/// <summary>Removes a command's temporary files when it is disposed, or when a signal ends the process.</summary>
public sealed class ExitCleanup : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Action _remove;
    private readonly PosixSignalRegistration[] _signals;

    /// <summary>Registers for the signals. <c>remove</c> may run more than once, on any thread.</summary>
    public ExitCleanup(Action remove)
    {
        _remove = remove;
        _signals = Array.ConvertAll(
            [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP],
            signal => PosixSignalRegistration.Create(signal, _ => Remove()));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Remove();
        Array.ForEach(_signals, static signal => signal.Dispose());
    }

    private void Remove()
    {
        try
        {
            // Each signal has its own thread, and the process ends when the first of them returns.
            lock (_lock)
                _remove();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The files are gone, or a signal raced with the command. Anything that remains is private to the user.
        }
    }
}
