using System.Globalization;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Checkpoints;

/// <summary>
/// The manifests of a data directory and the store directories they belong to. Thread-safe: the running store and a
/// snapshot from the leader write their checkpoints concurrently.
/// </summary>
/// <remarks>
/// Two checkpoints are kept, and at least one of them always matches the write-ahead log. A snapshot's manifest is
/// written before the log is reset to it, so its predecessor is kept for a crash before the reset, and the snapshot
/// itself for a crash after it. A checkpoint of the replaced store that finishes later is discarded, because it would
/// evict one of the two. A store directory is removed only when the store is closed and no checkpoint refers to it.
/// </remarks>
public sealed class CheckpointStore
{
    private const int Kept = 2;
    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly string _storeRoot;
    private readonly Action<bool>? _markV2Data;
    private readonly List<Checkpoint> _checkpoints = [];
    private readonly List<string> _problems = [];
    private readonly HashSet<ulong> _openGenerations = [];
    private readonly Lock _lock = new();
    private ulong _lastSequence;
    private ulong _lastGeneration;
    private bool _isClosed;

    /// <summary>
    /// Loads the existing manifests. An unusable manifest is reported in <see cref="Problems"/> and left in place.
    /// </summary>
    /// <param name="disk">The file system.</param>
    /// <param name="checkpointDirectory">The directory of the manifests.</param>
    /// <param name="storeRoot">The parent of the store directories.</param>
    /// <param name="markV2Data">
    /// Called with true before a checkpoint with v2 data becomes the newest one, and with false after a checkpoint
    /// without v2 data has become the newest one. Calls never overlap.
    /// </param>
    public CheckpointStore(IDisk disk, string checkpointDirectory, string storeRoot, Action<bool>? markV2Data = null)
    {
        (_disk, _directory, _storeRoot, _markV2Data) = (disk, checkpointDirectory, storeRoot, markV2Data);
        foreach (string name in disk.List(checkpointDirectory).Where(static name => OwnFiles.Checkpoint.IsMatch(name)))
            Load(name);
        foreach (string name in disk.List(storeRoot))
        {
            if (TryParseGeneration(name, out ulong generation))
                _lastGeneration = Math.Max(_lastGeneration, generation);
        }

        _checkpoints.Sort((a, b) => b.Sequence.CompareTo(a.Sequence));
    }

    /// <summary>The checkpoints that recovery can try, newest first.</summary>
    public IReadOnlyList<Checkpoint> Candidates
    {
        get
        {
            lock (_lock)
                return [.. _checkpoints];
        }
    }

    /// <summary>One message for each unreadable manifest. Each message names the file.</summary>
    public IReadOnlyList<string> Problems => _problems;

    /// <summary>
    /// The lowest index that the WAL must keep: the entry after the older checkpoint, or 1 while there are fewer than
    /// two checkpoints.
    /// </summary>
    public ulong LowestNeededIndex =>
        Candidates is { Count: >= Kept } kept ? kept.Min(static known => known.Image.AppliedIndex) + 1 : 1;

    /// <summary>
    /// Makes a verified checkpoint the base for new writes. Removes newer checkpoints before their files are
    /// overwritten, and removes store directories that no checkpoint needs.
    /// </summary>
    public void Accept(Checkpoint checkpoint)
    {
        lock (_lock)
        {
            _openGenerations.Add(checkpoint.Generation);
            MakeNewest(checkpoint, () => RemoveNewerThan(checkpoint.Sequence));
            RemoveUnneededStores();
        }
    }

    /// <summary>Removes every manifest, because the member replays the WAL from its first entry.</summary>
    public void AcceptNone()
    {
        // Sequence numbers begin at 1, so every checkpoint is newer than 0.
        lock (_lock)
            RemoveNewerThan(0);
    }

    /// <summary>
    /// Creates the directory of a new store. The store counts as open until <see cref="Retire"/> or
    /// <see cref="Abandon"/> is called for it.
    /// </summary>
    public (ulong Generation, string Directory) NewGeneration()
    {
        lock (_lock)
        {
            _openGenerations.Add(++_lastGeneration);
            string directory = StoreDirectory(_storeRoot, _lastGeneration);
            _disk.CreateDirectoryDurably(directory);
            return (_lastGeneration, directory);
        }
    }

    /// <summary>
    /// Records that a store is no longer written and has no checkpoint in progress. Its directory is removed by a later
    /// checkpoint, once no manifest refers to it.
    /// </summary>
    public void Retire(ulong generation)
    {
        lock (_lock)
            _openGenerations.Remove(generation);
    }

    /// <summary>
    /// Removes a store that was created for a snapshot but never installed. It does so immediately, because the disk
    /// may be short of space.
    /// </summary>
    public void Abandon(ulong generation)
    {
        lock (_lock)
        {
            _openGenerations.Remove(generation);
            string directory = StoreDirectory(_storeRoot, generation);
            if (!_isClosed && !IsNeeded(generation) && _disk.DirectoryExists(directory))
                Remove(directory);
        }
    }

    /// <summary>
    /// Stops <c>Abandon</c> from deleting files, because another process may own the data directory after this call.
    /// The next startup removes the stores that are abandoned later.
    /// </summary>
    public void Close()
    {
        lock (_lock)
            _isClosed = true;
    }

    /// <summary>Removes the directories of stores that are closed and that no checkpoint refers to.</summary>
    public void RemoveUnneededStores()
    {
        lock (_lock)
        {
            foreach (string name in _disk.List(_storeRoot))
            {
                if (TryParseGeneration(name, out ulong number) && !IsNeeded(number))
                    Remove(Path.Combine(_storeRoot, name));
            }
        }
    }

    /// <summary>
    /// Writes a manifest, reads it back, and only then removes the checkpoints and stores that are no longer needed.
    /// </summary>
    /// <param name="checkpoint">A checkpoint whose records are durable. Its sequence number is assigned here.</param>
    /// <returns>The stored checkpoint, or null if it was discarded because a snapshot has replaced its store.</returns>
    public Checkpoint? Add(Checkpoint checkpoint)
    {
        lock (_lock)
        {
            if (_checkpoints is [var newest, ..] && newest.Generation > checkpoint.Generation)
            {
                // A newer store has replaced this checkpoint's store, so the checkpoint is discarded. For a leader's
                // snapshot that is an error, because the WAL is about to be reset to that snapshot.
                return checkpoint.IsInstall
                    ? throw new InvalidOperationException($"store {checkpoint.Generation} is not the newest")
                    : null;
            }

            checkpoint = checkpoint with { Sequence = ++_lastSequence };
            MakeNewest(checkpoint, () => WriteManifest(checkpoint));
            _checkpoints.Insert(0, checkpoint);
            while (_checkpoints.Count > Kept)
            {
                _disk.Delete(Path.Combine(_directory, CheckpointManifest.FileName(_checkpoints[^1].Sequence)));
                _checkpoints.RemoveAt(_checkpoints.Count - 1);
            }

            _disk.SyncDirectory(_directory);
            RemoveUnneededStores();
            return checkpoint;
        }
    }

    internal static string StoreDirectory(string storeRoot, ulong generation) =>
        Path.Combine(storeRoot, generation.ToString("x16", CultureInfo.InvariantCulture));

    private static bool TryParseGeneration(string name, out ulong generation) =>
        ulong.TryParse(name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out generation)
        && OwnFiles.Store.IsMatch(name);

    private bool IsNeeded(ulong generation) =>
        _openGenerations.Contains(generation) || _checkpoints.Exists(known => known.Generation == generation);

    /// <summary>
    /// Runs the durable change that makes a checkpoint the newest one, and reports through <c>markV2Data</c> whether
    /// that checkpoint holds v2 data.
    /// </summary>
    private void MakeNewest(Checkpoint checkpoint, Action change)
    {
        bool hasV2Data = checkpoint.HasV2Data();
        if (hasV2Data)
            _markV2Data?.Invoke(true);
        change();
        if (!hasV2Data)
            _markV2Data?.Invoke(false);
    }

    private void WriteManifest(Checkpoint checkpoint)
    {
        byte[] bytes = CheckpointManifest.Encode(checkpoint);
        string path = Path.Combine(_directory, CheckpointManifest.FileName(checkpoint.Sequence));
        _disk.Replace(path, bytes);
        if (bytes.Length > CheckpointManifest.BytesMax || !HasContents(path, bytes))
            throw new DiskFailedException("read back", path, "the manifest is not what was written");
    }

    // Compares in pieces, because a manifest contains the whole v2 store.
    private bool HasContents(string path, ReadOnlySpan<byte> expected)
    {
        using IDiskFile file = _disk.Open(path, DiskOpenMode.Read);
        byte[] buffer = new byte[Math.Min(expected.Length, 64 << 10)];
        for (int at = 0; at < expected.Length; at += buffer.Length)
        {
            Span<byte> piece = buffer.AsSpan(0, Math.Min(buffer.Length, expected.Length - at));
            if (file.Read(at, piece) != piece.Length || !expected[at..].StartsWith(piece))
                return false;
        }
        return file.Length == expected.Length;
    }

    private void Remove(string directory)
    {
        OwnFiles.Remove(_disk, directory, OwnFiles.Store);
        _disk.SyncDirectory(_storeRoot);
    }

    private void RemoveNewerThan(ulong accepted)
    {
        foreach (string name in _disk.List(_directory))
        {
            if (CheckpointManifest.TryParseName(name, out ulong sequence) && sequence > accepted)
                _disk.Delete(Path.Combine(_directory, name));
        }

        _disk.SyncDirectory(_directory);
        _checkpoints.RemoveAll(known => known.Sequence > accepted);
    }

    private void Load(string name)
    {
        string path = Path.Combine(_directory, name);
        if (!CheckpointManifest.TryParseName(name, out ulong sequence))
        {
            // This is the temporary file of an unfinished manifest.
            _disk.Delete(path);
            return;
        }

        _lastSequence = Math.Max(_lastSequence, sequence);
        string problem;
        try
        {
            Checkpoint? checkpoint = CheckpointManifest.Decode(_disk.ReadAll(path, CheckpointManifest.BytesMax), _storeRoot, out problem);
            if (checkpoint is not null && checkpoint.Sequence == sequence)
            {
                _checkpoints.Add(checkpoint);
                // The directory of this checkpoint's store may be missing. A new store must still get a higher
                // generation, or its checkpoints would be discarded.
                _lastGeneration = Math.Max(_lastGeneration, checkpoint.Generation);
                return;
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            problem = e.Message;
        }

        _problems.Add($"{path}: {(problem.Length > 0 ? problem : "it belongs to another checkpoint")}");
    }
}
