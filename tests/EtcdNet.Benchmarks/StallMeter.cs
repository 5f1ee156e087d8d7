using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Records stalls of the machine itself, which are common on shared hosts. A stall is a late wake-up of a 1 ms timer,
/// or a slow 4 KiB sync on a lightly loaded disk. Any other delay is attributed to the server.
/// </summary>
internal sealed partial class StallMeter : IDisposable
{
    private const int BlockBytes = 4096;
    private const int ClockPauseMilliseconds = 1;
    private const int DiskPauseMilliseconds = 5;
    private const long StallMicroseconds = 10_000;

    // After more recent writes than this, a slow sync is attributed to the server. Below it, syncs stall as often as on
    // an idle disk.
    private const long BytesBeforeMax = 10_000_000;
    private const long MicrosecondsBefore = 100_000;

    private readonly ManualResetEvent _end = new(false);
    private readonly List<(long From, long To)> _stalls = [];
    private readonly Thread[] _threads;

    /// <summary>Starts measuring.</summary>
    /// <param name="file">A scratch file on the server's disk.</param>
    public StallMeter(string file)
    {
        _threads = [new Thread(WatchClock), new Thread(() => WatchDisk(file))];
        foreach (Thread thread in _threads)
            thread.Start();
    }

    /// <summary>
    /// Returns the total stall time in a time span. All values are in microseconds, as in <see cref="PutLoad.Now"/>.
    /// </summary>
    public long Within(long from, long to)
    {
        long sum = 0;
        lock (_stalls)
        {
            foreach ((long stallFrom, long stallTo) in _stalls.Order())
            {
                // Both threads can record the same stall.
                from = Math.Max(from, stallFrom);
                sum += Math.Max(0, Math.Min(to, stallTo) - from);
                from = Math.Max(from, stallTo);
            }
        }

        return sum;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _end.Set();
        foreach (Thread thread in _threads)
            thread.Join();
        _end.Dispose();
    }

    private void WatchClock()
    {
        long before = PutLoad.Now;
        while (!_end.WaitOne(ClockPauseMilliseconds))
        {
            long now = PutLoad.Now;
            if (now - before >= StallMicroseconds)
                Note(before, now);
            before = now;
        }
    }

    private void WatchDisk(string path)
    {
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Create, FileAccess.Write);
        byte[] block = new byte[BlockBytes];
        var before = new Queue<(long Time, long Bytes)>();
        while (!_end.WaitOne(DiskPauseMilliseconds))
        {
            long began = PutLoad.Now;
            before.Enqueue((began, BytesToDisks()));
            while (before.Peek().Time < began - MicrosecondsBefore)
                before.Dequeue();
            RandomAccess.Write(file, block, 0);
            if (DataSync(file) != 0)
                throw new IOException($"fdatasync of {path} failed");
            long ended = PutLoad.Now;
            if (ended - began >= StallMicroseconds && BytesToDisks() - before.Peek().Bytes <= BytesBeforeMax)
                Note(began, ended);
        }
    }

    private void Note(long from, long to)
    {
        lock (_stalls)
            _stalls.Add((from, to));
    }

    /// <summary>Returns the bytes written to or discarded from all disks since boot.</summary>
    private static long BytesToDisks()
    {
        const int Written = 9, Discarded = 16, SectorBytes = 512;
        return File.ReadLines("/proc/diskstats").Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Sum(static fields => Sectors(fields, Written) + Sectors(fields, Discarded)) * SectorBytes;

        static long Sectors(string[] fields, int at) => at < fields.Length ? long.Parse(fields[at], CultureInfo.InvariantCulture) : 0;
    }

    [LibraryImport("libc", EntryPoint = "fdatasync")]
    private static partial int DataSync(SafeFileHandle file);
}
