using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Writes back the store's dirty pages gradually in the background. The kernel would write them all at once some
/// seconds later, and WAL syncs on the same disk would wait for 64 MiB or more. The queue has its own thread, so that a
/// stalled disk does not block a pool thread that peers and clients need.
/// </summary>
/// <param name="failed">Called when the disk fails.</param>
internal sealed class WriteOutQueue(Action<DiskFailedException> failed) : IDisposable
{
    private const long StepBytes = 256 << 10;

    // Each writeback step covers at least 1/16 of a file's queued range. With fixed steps, a large backlog would
    // remain, and the kernel would still write it all at once.
    private const int StepsMax = 16;
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(1);

    // How long an idle thread waits for more work. Waiting is cheaper than starting a new thread.
    private static readonly TimeSpan s_idleTimeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IDiskFile, (long From, long To)> _waiting = [];
    private readonly Lock _step = new();
    private Task _running = Task.CompletedTask;
    private bool _isRunning;
    private bool _isClosed;

    /// <summary>Queues a dirty range for writeback. Thread-safe.</summary>
    internal void Add(IDiskFile file, long offset, long length)
    {
        lock (_waiting)
        {
            (long from, long to) = _waiting.GetValueOrDefault(file, (offset, offset));
            _waiting[file] = (Math.Min(from, offset), Math.Max(to, offset + length));
            Monitor.Pulse(_waiting);
            if (_isRunning || _isClosed)
                return;
            _isRunning = true;
            _running = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <summary>
    /// Waits until the writeback call in progress has returned and reported any failure. The kernel reports each error
    /// only once per open file, so a concurrent sync can miss it. Trust a successful sync only after this call.
    /// </summary>
    internal void WaitForReport()
    {
        _step.Enter();
        _step.Exit();
    }

    /// <summary>
    /// Stops the thread and leaves the remaining ranges to the kernel. No writeback is in progress when it returns.
    /// </summary>
    public void Dispose()
    {
        lock (_waiting)
        {
            _isClosed = true;
            Monitor.Pulse(_waiting);
        }
        _running.Wait();
    }

    private void Run()
    {
        while (TakeStep() is { } step)
        {
            lock (_step)
                WriteOut(step.File, step.Offset, step.Length);
            Thread.Sleep(s_pause);
        }
    }

    private void WriteOut(IDiskFile file, long offset, long length)
    {
        try
        {
            file.WriteOut(offset, length);
        }
        catch (ObjectDisposedException)
        {
            // The file was deleted in the meantime.
        }
        catch (DiskFailedException failure)
        {
            failed(failure);
        }
    }

    private (IDiskFile File, long Offset, long Length)? TakeStep()
    {
        lock (_waiting)
        {
            if (!_isClosed && _waiting.Count == 0)
                Monitor.Wait(_waiting, s_idleTimeout);
            _isRunning = !_isClosed && _waiting.Count > 0;
            if (!_isRunning)
                return null;
            (IDiskFile file, (long from, long to)) = _waiting.First();
            long length = Math.Min(to - from, Math.Max(StepBytes, (to - from) / StepsMax));
            if (from + length == to)
                _waiting.Remove(file);
            else
                _waiting[file] = (from + length, to);
            return (file, from, length);
        }
    }
}
