namespace EtcdNet.Testing.Load;

/// <summary>
/// A delay that is part of a scenario, such as a client's backoff or the length of a fault. Never use it to wait for
/// something to happen.
/// </summary>
public static class SimulatedDelay
{
    /// <summary>Completes after the given time.</summary>
    public static Task PassAsync(TimeSpan time, CancellationToken cancellation = default) =>
        Task.Delay(time, cancellation);

    /// <summary>Blocks for the given time, which is more precise than a timer.</summary>
    public static void Pass(TimeSpan time) => Thread.Sleep(time);
}
