namespace EtcdNet.Memory;

/// <summary>
/// Tracks the requests that are arriving, so that a slow link is not mistaken for a client that has stopped sending.
/// Requires the budget's lock.
/// </summary>
internal sealed class Uploads
{
    private readonly Dictionary<MemoryReservation, (long Target, int Ticks)> _progress = [];

    public void Add(MemoryReservation upload) => _progress[upload] = default;

    public void Remove(MemoryReservation upload) => _progress.Remove(upload);

    /// <summary>Returns the accounts whose uploads have all advanced by a step within the limit for a stall.</summary>
    public HashSet<MemoryAccount> Tick()
    {
        (HashSet<MemoryAccount> advancing, HashSet<MemoryAccount> stalled) = ([], []);
        foreach ((MemoryReservation upload, (long target, int ticks)) in _progress.ToList())
        {
            long received = upload.ReceivedBytes;
            _progress[upload] = received >= target ? (received + MemoryAccount.StepBytes, 0) : (target, ticks + 1);
            (received >= target || ticks < SlowClients.StalledTicksMax ? advancing : stalled).Add(upload.Account);
        }
        advancing.ExceptWith(stalled);
        return advancing;
    }
}
