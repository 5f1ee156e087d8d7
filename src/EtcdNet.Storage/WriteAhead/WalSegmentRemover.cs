using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Deletes obsolete segments in the background. Freeing 64 MiB takes tens of milliseconds, which must not delay a
/// commit.
/// </summary>
internal sealed class WalSegmentRemover(IDisk disk, string directory, WalOptions options) : IDisposable
{
    private Task _running = Task.CompletedTask;
    private volatile bool _isClosing;
    private volatile bool _isUrgent;
    private int _pending;

    /// <summary>Whether deletions are pending. Thread-safe.</summary>
    internal bool IsBusy => !Volatile.Read(ref _running).IsCompleted;

    /// <summary>
    /// Queues a segment for deletion. Segments are deleted in order, because a gap would look like corruption after a
    /// crash.
    /// </summary>
    /// <exception cref="DiskFailedException">
    /// Thrown only if background work is disabled. Otherwise the next write reports the failure.
    /// </exception>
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

    /// <summary>Removes files without pauses until the queue has drained. Thread-safe.</summary>
    internal void Hurry() => _isUrgent = true;

    /// <summary>Waits until all queued segments are deleted.</summary>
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
            // The failure has disabled the disk, so the next write reports it. The next startup removes what is left of
            // the file.
        }

        if (Interlocked.Decrement(ref _pending) == 0)
            _isUrgent = false;
    }

    // Renames the file before truncating it, because a truncated segment would look like corruption.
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
