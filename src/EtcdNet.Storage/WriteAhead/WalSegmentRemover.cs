using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Removes segments that are not needed any more, in the background: giving 64 MiB back takes a file system tens of milliseconds, which a
/// commit must not wait for.
/// </summary>
internal sealed class WalSegmentRemover(IDisk disk, string directory, WalOptions options) : IDisposable
{
    private Task _running = Task.CompletedTask;
    private volatile bool _isClosing;
    private volatile bool _isUrgent;
    private int _pending;

    /// <summary>Some have yet to go. Any thread.</summary>
    internal bool IsBusy => !Volatile.Read(ref _running).IsCompleted;

    /// <summary>Removes a file after those that were named before it: after a crash a hole between segments would look like damage.</summary>
    /// <exception cref="DiskFailedException">Only without background work; with it, whoever writes next meets the failure.</exception>
    internal void Remove(string name)
    {
        if (!options.PrepareAhead)
        {
            RemoveNow(name);
            return;
        }

        Interlocked.Increment(ref _pending);
        Volatile.Write(ref _running, _running.ContinueWith(
            _ => TryRemove(name), CancellationToken.None, TaskContinuationOptions.LongRunning, TaskScheduler.Default));
    }

    /// <summary>Removes files without pauses until the queue has drained. Any thread.</summary>
    internal void Hurry() => _isUrgent = true;

    /// <summary>Returns when all are gone.</summary>
    public void Dispose()
    {
        _isClosing = true;
        _running.Wait();
    }

    private void TryRemove(string name)
    {
        try
        {
            RemoveNow(name);
        }
        catch (DiskFailedException)
        {
            // The disk takes nothing any more. What stays of the file is removed at the next start.
        }

        if (Interlocked.Decrement(ref _pending) == 0)
            _isUrgent = false;
    }

    // The name goes first, at once: a segment that lacks its end would be damage.
    private void RemoveNow(string name)
    {
        string path = Path.Combine(directory, name);
        string temporary = path + DiskExtensions.TemporarySuffix;
        if (!disk.FileExists(path))
            return;
        disk.Rename(path, temporary);
        disk.SyncDirectory(directory);
        disk.DeleteInSteps(temporary, () => _isClosing || _isUrgent);
    }
}
