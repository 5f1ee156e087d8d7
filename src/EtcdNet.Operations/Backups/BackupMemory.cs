using EtcdNet.Memory;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// The buffers of all backup schedules and log archives. They share one reservation, which the budget caps, so they
/// never wait for each other, and a hung destination cannot take the whole budget from clients. Thread-safe.
/// </summary>
internal sealed class BackupMemory(MemoryReservation reservation)
{
    // The chunk in which a destination reads a file.
    private const int ReadBytes = 1 << 20;
    private const int LogFileBytesMin = 256 << 10;
    private const int LogFileBytesMax = 8 << 20;

    public static BackupMemory Unlimited { get; } = new(new MemoryReservation(MemoryBudget.Unlimited.Internal));

    /// <summary>The approximate maximum size of a new log file, which is in memory up to three times.</summary>
    public int LogFileBytes => (int)Math.Clamp(
        MemoryShares.Data.BackupLogFile.Of(reservation.Account.Budget.DataBytes), LogFileBytesMin, LogFileBytesMax);

    /// <summary>Waits for the given bytes and a read buffer, and holds them until the result is disposed.</summary>
    public async Task<IDisposable> HoldAsync(long bytes, CancellationToken cancellation)
    {
        // A job that holds memory must not queue behind work that waits for that memory.
        if (reservation.Bytes > 0)
            reservation.Charge(bytes + ReadBytes);
        else
            await reservation.WaitAsync(bytes + ReadBytes, cancellation).ConfigureAwait(false);
        return new Hold(reservation, bytes + ReadBytes);
    }

    private sealed class Hold(MemoryReservation reservation, long bytes) : IDisposable
    {
        public void Dispose() => reservation.Release(bytes);
    }
}
