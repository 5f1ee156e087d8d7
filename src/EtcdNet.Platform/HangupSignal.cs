using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>Makes SIGHUP run a callback instead of terminating the process.</summary>
internal static class HangupSignal
{
    /// <summary>
    /// Calls <paramref name="requested"/> on each SIGHUP, even under nohup, until the result is disposed.
    /// </summary>
    public static PosixSignalRegistration Register(Action requested)
    {
        IgnoredSignals.Restore(PosixSignal.SIGHUP);
        return PosixSignalRegistration.Create(PosixSignal.SIGHUP, context =>
        {
            context.Cancel = true;
            requested();
        });
    }
}
