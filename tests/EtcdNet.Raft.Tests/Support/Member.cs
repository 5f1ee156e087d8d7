using System.Text;

namespace EtcdNet.Raft.Tests.Support;

/// <summary>A node in sync mode with its storage and a list of what it applied.</summary>
internal sealed class Member
{
    private ConfState _configuration;

    public Member(ulong id, ConfState state, RaftSettings settings)
    {
        (Id, _configuration) = (id, state);
        if (state.Voters.Count > 0)
            Storage.ApplySnapshot(new Snapshot(new SnapshotMetadata(state, 1, 1), default));
        Raft = new RaftNode(settings.ToOptions(id), Storage);

        // A snapshot is made when it is needed, as in etcd.
        Storage.SnapshotOverride = Current;
    }

    public ulong Id { get; }

    public RaftNode Raft { get; }

    public MemoryStorage Storage { get; } = new();

    /// <summary>Payloads of the applied normal entries, empty ones left out.</summary>
    public List<string> Applied { get; } = [];

    public List<ReadState> Reads { get; } = [];

    /// <summary>Processes one Ready and returns the messages to send.</summary>
    public IReadOnlyList<Message> Work()
    {
        var ready = Raft.Ready();
        if (ready.Snapshot is { } snapshot)
        {
            Storage.ApplySnapshot(snapshot);
            _configuration = snapshot.Metadata.ConfState;
        }

        Storage.Append(ready.Entries);
        if (ready.HardState is { } hardState)
            Storage.SetHardState(hardState);
        Reads.AddRange(ready.ReadStates);
        foreach (var entry in ready.CommittedEntries)
            Apply(entry);
        Raft.Advance();
        return ready.Messages;
    }

    /// <summary>Snapshots the applied state and compacts the log.</summary>
    public void Compact()
    {
        Storage.CreateSnapshot(Current());
        Storage.Compact(Raft.AppliedIndex);
    }

    private Snapshot Current() =>
        new(new SnapshotMetadata(_configuration, Raft.AppliedIndex, Storage.Term(Raft.AppliedIndex)), default);

    private void Apply(in Entry entry)
    {
        if (entry.ReadChange() is { } change)
            _configuration = Raft.ApplyConfChange(change);
        else if (!entry.Data.IsEmpty)
            Applied.Add(Encoding.ASCII.GetString(entry.Data.Span));
    }
}
