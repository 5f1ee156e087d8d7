using System.Runtime.ExceptionServices;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// Runs work on a thread with a large stack. Code that parses entries outside the applier needs this, because requests
/// can be nested too deeply for a normal stack.
/// </summary>
internal static class LargeStackThread
{
    /// <summary>Runs the work, waits for it, and rethrows any exception.</summary>
    public static void Run(Action work)
    {
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(
            () =>
            {
                try
                {
                    work();
                }
                catch (Exception error)
                {
                    failure = ExceptionDispatchInfo.Capture(error);
                }
            },
            EntryReader.StackBytes);
        thread.Start();
        thread.Join();
        failure?.Throw();
    }
}
