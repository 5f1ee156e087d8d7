using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Raft;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// The data of a stopped member, opened and locked as at startup. Entries can be applied for inspection. The results
/// are not persisted, so the member's next startup is unaffected.
/// </summary>
internal sealed class StoppedMember : IDisposable
{
    private StoppedMember(MemberFiles files, StateMachine.StateMachine machine) => (Files, Machine) = (files, machine);

    /// <summary>The member's open files.</summary>
    public MemberFiles Files { get; }

    /// <summary>The state at the latest checkpoint, plus any entries applied since.</summary>
    public StateMachine.StateMachine Machine { get; }

    /// <summary>The Raft configuration of that state.</summary>
    public ConfState Configuration => ConfState.Parse(Machine.ConfState);

    /// <summary>The member ID.</summary>
    public ulong Id => Files.Wal.Metadata.MemberId;

    /// <summary>The last index that is known to be committed.</summary>
    public ulong Committed => MemberStorage.CommittedIndex(Files, Machine, Configuration);

    /// <summary>Opens and locks the member's data.</summary>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    /// <param name="disk">The disk that holds both directories.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <exception cref="DataDirectoryException">The member is missing or running, or its data is corrupt.</exception>
    public static StoppedMember Open(
        string dataDirectory, string? logDirectory, IDisk disk, ProgressMeter? progress = null)
    {
        if (!DataDirectory.HasMember(disk, dataDirectory))
            throw new DataDirectoryException($"{dataDirectory} does not contain an EtcdNet member's data");
        MemberOptions options = StorageSizing.Fit(OptionsOf(dataDirectory, logDirectory), disk);
        // Verify the entire store, and neither read nor write page summaries.
        return Open(
            options with { Store = options.Store with { SummarizedBytesMin = long.MaxValue }, Progress = progress },
            disk);
    }

    /// <summary>Opens and locks the data of an existing member with the given settings.</summary>
    /// <exception cref="DataDirectoryException">The member is running, or its data is corrupt.</exception>
    public static StoppedMember Open(MemberOptions options, IDisk disk)
    {
        var files = MemberFiles.Open(disk, options.DataDirectory, new MemberFilesOptions
        {
            CatchUpEntries = options.CatchUpEntries,
            CatchUpBytes = options.CatchUpBytes,
            LogDirectory = options.LogDirectory,
            Faster = options.Store,
            Progress = options.Progress,
            Wal = new() { SegmentBytes = options.LogSegmentBytes },
        });
        try
        {
            StateMachine.StateMachine? machine = null;
            files.Start(null, (backend, checkpoint) => machine = MemberStorage.Load(backend, checkpoint, options));
            return new StoppedMember(files, machine!);
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns options for offline use. The member's learner limit is unknown here. It matters only for an addition
    /// that etcd or an older member proposed, and a checkpoint follows the rejection of one.
    /// </summary>
    public static MemberOptions OptionsOf(string dataDirectory, string? logDirectory) => new()
    {
        Name = "", DataDirectory = dataDirectory, LogDirectory = logDirectory, PeerUrls = [], ClientUrls = [],
        MaxLearners = int.MaxValue,
    };

    /// <summary>Applies the WAL up to an index.</summary>
    /// <exception cref="DataDirectoryException">
    /// An entry cannot be applied, or the member is not part of the cluster at that index.
    /// </exception>
    public void ApplyUpTo(ulong index, ProgressMeter? progress = null)
    {
        Replay(index, progress);
        if (Machine.ConsistentIndex == 0)
        {
            throw new DataDirectoryException(
                $"the member in {Files.Directory.Root} has not received any data from its cluster yet");
        }
        if (Machine.Members.Removed.Contains(Id))
        {
            throw new DataDirectoryException(
                $"member {Id:x} in {Files.Directory.Root} was permanently removed from its cluster");
        }
    }

    /// <summary>Like <see cref="ApplyUpTo"/>, but accepts a member that is not part of the cluster.</summary>
    /// <exception cref="DataDirectoryException">An entry cannot be applied.</exception>
    public void Replay(ulong index, ProgressMeter? progress)
    {
        IEnumerable<Entry> entries =
            Files.Contents.Entries.Where(entry => entry.Index > Machine.ConsistentIndex && entry.Index <= index);
        progress?.Begin(WalReplayProgress.Phase, entries.Sum(static entry => (long)entry.Data.Length));
        try
        {
            LargeStackThread.Run(() =>
            {
                foreach (Entry entry in entries)
                {
                    DirectApply.To(Machine, entry);
                    progress?.Add(entry.Data.Length);
                }
            });
        }
        catch (Exception failure)
        {
            throw new DataDirectoryException($"the log in {Files.Directory.Wal} cannot be applied: {failure.Message}", failure);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Files.Dispose();
}
