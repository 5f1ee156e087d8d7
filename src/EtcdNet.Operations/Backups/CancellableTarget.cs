using System.Runtime.CompilerServices;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Makes calls to a destination cancellable even if it hangs, as a directory on a dead NFS server does. Calls run on
/// other threads, and a cancelled caller does not wait for them.
/// </summary>
internal sealed class CancellableTarget(IBackupTarget target, TimeProvider time) : IBackupTarget
{
    /// <summary>How long a shutdown waits for the destination to remove incomplete files.</summary>
    public static readonly TimeSpan CleanUpLimit = TimeSpan.FromSeconds(1);

    /// <summary>A call that takes longer fails, so that a hung destination is reported as a failed backup.</summary>
    public static readonly TimeSpan CallLimit = TimeSpan.FromMinutes(10);

    private Task _overdue = Task.CompletedTask;

    /// <inheritdoc/>
    public string Location => target.Location;

    /// <inheritdoc/>
    public string Kind => target.Kind;

    /// <inheritdoc/>
    public int WriteBufferBytes => target.WriteBufferBytes;

    /// <inheritdoc/>
    public Task VisitAsync(Action<string> visit, CancellationToken cancellation) =>
        WaitAsync(Start(() => WithResultAsync(target.VisitAsync(visit, cancellation)), cancellation), cancellation);

    /// <inheritdoc/>
    public async Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
    {
        Task<IBackupFile> created = Start(() => target.CreateAsync(name, bytes, cancellation), cancellation);
        var file = new DetachedFile(this, created, cancellation);
        try
        {
            await WaitAsync(created, cancellation).ConfigureAwait(false);
            return file;
        }
        catch
        {
            await file.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(string name, [EnumeratorCancellation] CancellationToken cancellation)
    {
        IAsyncEnumerator<ReadOnlyMemory<byte>>? pieces = null;
        Task<bool> next = Task.FromResult(false);
        try
        {
            while (true)
            {
                next = Start(() =>
                {
                    pieces ??= target.ReadAsync(name, cancellation).GetAsyncEnumerator(cancellation);
                    return pieces.MoveNextAsync().AsTask();
                }, cancellation);
                if (!await WaitAsync(next, cancellation).ConfigureAwait(false))
                    break;
                yield return pieces!.Current;
            }
        }
        finally
        {
            await EndAsync(next, () => pieces?.DisposeAsync() ?? ValueTask.CompletedTask, cancellation).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellation) =>
        WaitAsync(Start(() => WithResultAsync(target.DeleteAsync(name, cancellation)), cancellation), cancellation);

    /// <inheritdoc/>
    public void Dispose() => target.Dispose();

    private static async Task<bool> WithResultAsync(Task call)
    {
        await call.ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Starts a call on the thread pool. Fails at once while an earlier call that timed out is still running, because
    /// each further call would block another thread.
    /// </summary>
    private Task<T> Start<T>(Func<Task<T>> call, CancellationToken cancellation) =>
        Volatile.Read(ref _overdue).IsCompleted ? Task.Run(call, cancellation) : Task.FromException<T>(NotResponding());

    private async Task<T> WaitAsync<T>(Task<T> call, CancellationToken cancellation)
    {
        try
        {
            return await call.WaitAsync(CallLimit, time, cancellation).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            Volatile.Write(ref _overdue, call);
            throw NotResponding();
        }
    }

    private IOException NotResponding() => new($"{Location} has not responded for {CallLimit.TotalMinutes} minutes");

    /// <summary>
    /// Disposes a resource after its last call returns. After cancellation, waits at most <c>CleanUpLimit</c> for that.
    /// </summary>
    private async Task EndAsync(Task last, Func<ValueTask> dispose, CancellationToken cancellation)
    {
        Task<bool> ended = Task.Run(async () =>
        {
            await last.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await dispose().ConfigureAwait(false);
            return true;
        }, CancellationToken.None);
        if (!Volatile.Read(ref _overdue).IsCompleted)
            return;
        try
        {
            await WaitAsync(ended, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            await Task.WhenAny(ended, Task.Delay(CleanUpLimit, time, CancellationToken.None)).ConfigureAwait(false);
        }
    }

    private sealed class DetachedFile(CancellableTarget place, Task<IBackupFile> created, CancellationToken stop) : IBackupFile
    {
        private Task _last = created;

        public Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => RunAsync(file => file.WriteAsync(bytes, cancellation), cancellation);

        public Task CompleteAsync(CancellationToken cancellation) => RunAsync(file => file.CompleteAsync(cancellation), cancellation);

        public async ValueTask DisposeAsync() =>
            await place.EndAsync(_last, () => created.IsCompletedSuccessfully ? created.Result.DisposeAsync() : ValueTask.CompletedTask, stop).ConfigureAwait(false);

        private Task<bool> RunAsync(Func<IBackupFile, Task> call, CancellationToken cancellation)
        {
            Task<bool> started = place.Start(() => WithResultAsync(call(created.Result)), cancellation);
            _last = started;
            return place.WaitAsync(started, cancellation);
        }
    }
}
