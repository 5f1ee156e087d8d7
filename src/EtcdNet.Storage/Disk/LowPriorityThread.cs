namespace EtcdNet.Storage.Disk;

/// <summary>
/// Runs background work at low CPU priority. A thread cannot regain its priority, so each call starts a new thread.
/// </summary>
internal static class LowPriorityThread
{
    /// <summary>Starts work that holds no lock for which requests wait.</summary>
    internal static Task Run(Action work) => Task.Factory.StartNew(
        () =>
        {
            // .NET ignores thread priorities on Linux.
            if (LinuxCalls.AreEnabled)
                Native.LowerPriority();
            else
                Thread.CurrentThread.Priority = ThreadPriority.BelowNormal;
            work();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
