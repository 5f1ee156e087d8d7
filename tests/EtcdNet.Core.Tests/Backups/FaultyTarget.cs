using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using EtcdNet.Operations.Backups;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>The ways in which a <see cref="FaultyTarget"/> misbehaves.</summary>
public enum Fault
{
    ListFails,
    ListIsEmpty,
    ListLacksNewest,
    ListHasDeletedFiles,
    CreateFails,
    WriteFails,
    CommitFails,
    CommitFailsButStores,
    CommitStoresNothing,
    CommitTruncates,
    CommitCorrupts,
    ReadFails,
    ReadCorrupts,
    ReadReturnsOtherFile,
    DeleteFails,
    DeleteDoesNothing,
}

/// <summary>
/// An in-memory backup destination on which every operation can fail, return wrong results or be denied.
/// </summary>
internal sealed class FaultyTarget : IBackupTarget
{
    private readonly ConcurrentQueue<string> _committed = new();

    public string Location => "memory";

    public string Kind => "memory";

    /// <summary>The stored files, regardless of what listing and reading report.</summary>
    public ConcurrentDictionary<string, byte[]> Files { get; } = new();

    /// <summary>Decides whether to inject a fault. It is called wherever that fault can occur.</summary>
    public Func<Fault, bool> Has { get; set; } = static _ => false;

    public long Capacity { get; set; } = long.MaxValue;

    public long UsedBytes => Files.Values.Sum(static bytes => (long)bytes.Length);

    public int BackupCommits => _committed.Count(static name => BackupName.Parse(name) is not null);

    /// <summary>The names of all files read so far.</summary>
    public ConcurrentQueue<string> Reads { get; } = new();

    public BackupName[] Backups => [.. BackupWorld.Owner.BackupsIn(Files.Keys)];

    public ArchiveFileName[] ArchiveFiles => [.. BackupWorld.Owner.SegmentsIn(Files.Keys)];

    /// <summary>Injects these faults at every opportunity, and no others.</summary>
    public void Always(params Fault[] faults) => Has = faults.Contains;

    public void Damage(object name) => Files[$"{name}"] = Changed(Files[$"{name}"]);

    public Task VisitAsync(Action<string> visit, CancellationToken cancellation)
    {
        ThrowIf(Fault.ListFails);
        IEnumerable<string> names = Has(Fault.ListHasDeletedFiles) ? Files.Keys.Union(_committed) : Files.Keys;
        if (Has(Fault.ListLacksNewest))
            names = names.Except(_committed.TakeLast(2));
        string[] listed = Has(Fault.ListIsEmpty) ? [] : [.. names.Order(StringComparer.Ordinal)];
        // A directory is not listed in order.
        new Random(listed.Length).Shuffle(listed);
        Array.ForEach(listed, visit);
        return Task.CompletedTask;
    }

    public Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
    {
        ThrowIf(Fault.CreateFails);
        return bytes > Capacity - UsedBytes
            ? throw new DestinationFullException("the destination is full")
            : Task.FromResult<IBackupFile>(new Upload(this, name));
    }

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellation)
    {
        await Task.CompletedTask;
        Reads.Enqueue(name);
        ThrowIf(Fault.ReadFails);
        // Only for the file written last, as a cache with a wrong key would do.
        if (name == _committed.LastOrDefault() && Has(Fault.ReadReturnsOtherFile))
            name = ArchiveFiles.Select(static file => $"{file}").FirstOrDefault(other => other != name) ?? name;
        byte[] bytes = Files.GetValueOrDefault(name) ?? throw new FileNotFoundException($"{name} does not exist");
        bytes = Has(Fault.ReadCorrupts) ? Changed(bytes) : bytes;
        // Split the checksum across the two chunks.
        yield return bytes.AsMemory(..^Math.Min(7, bytes.Length));
        yield return bytes.AsMemory(^Math.Min(7, bytes.Length)..);
    }

    public Task DeleteAsync(string name, CancellationToken cancellation)
    {
        if (Has(Fault.DeleteFails))
            return Task.FromException(new IOException($"{Fault.DeleteFails}"));
        if (!Has(Fault.DeleteDoesNothing))
            Files.TryRemove(name, out _);
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        // The files outlive a member.
    }

    private static byte[] Changed(byte[] bytes)
    {
        byte[] changed = [.. bytes];
        changed[changed.Length / 3]++; // unlike a bit flip, a second call does not undo this
        return changed;
    }

    private void ThrowIf(Fault fault)
    {
        if (Has(fault))
            throw new IOException($"{fault}");
    }

    private sealed class Upload(FaultyTarget target, string name) : IBackupFile
    {
        private readonly MemoryStream _bytes = new();

        public Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            target.ThrowIf(Fault.WriteFails);
            return _bytes.WriteAsync(bytes, cancellation).AsTask();
        }

        public Task CompleteAsync(CancellationToken cancellation)
        {
            target.ThrowIf(Fault.CommitFails);
            target._committed.Enqueue(name);
            byte[] bytes = _bytes.ToArray();
            if (target.Has(Fault.CommitTruncates))
                bytes = bytes[..^5];
            if (!target.Has(Fault.CommitStoresNothing))
                target.Files[name] = target.Has(Fault.CommitCorrupts) ? Changed(bytes) : bytes;
            target.ThrowIf(Fault.CommitFailsButStores);
            return Task.CompletedTask;
        }

        public ValueTask DisposeAsync() => _bytes.DisposeAsync();
    }
}
