namespace EtcdNet.Operations.Backups;

/// <summary>
/// A backup destination. Failures throw an <see cref="IOException"/> whose message is written for operators.
/// </summary>
public interface IBackupTarget : IDisposable
{
    /// <summary>The destination's path or URL, for log messages.</summary>
    string Location { get; }

    /// <summary>The value of the <c>target</c> label in metrics.</summary>
    string Kind { get; }

    /// <summary>The most bytes that a file holds in memory while it is written.</summary>
    int WriteBufferBytes => 0;

    /// <summary>Reports the names of all complete files one at a time, in any order. A name may be repeated.</summary>
    Task VisitAsync(Action<string> visit, CancellationToken cancellation);

    /// <summary>
    /// Creates a file of the given size. The file is not visible under its name until it is complete. For a compressed
    /// backup, <c>bytes</c> is the size before compression.
    /// </summary>
    Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation);

    /// <summary>Reads a file from storage in chunks. Each chunk is valid until the next one is requested.</summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(string name, CancellationToken cancellation);

    /// <summary>Removes a file.</summary>
    Task DeleteAsync(string name, CancellationToken cancellation);
}

/// <summary>A backup file that is being written. Disposing it before <see cref="CompleteAsync"/> discards it.</summary>
public interface IBackupFile : IAsyncDisposable
{
    /// <summary>Appends bytes. The caller may reuse the memory when the task completes.</summary>
    Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation);

    /// <summary>Makes the file durable and visible under its final name.</summary>
    Task CompleteAsync(CancellationToken cancellation);
}
