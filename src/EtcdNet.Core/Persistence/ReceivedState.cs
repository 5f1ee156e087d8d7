using System.Diagnostics;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Faster;

namespace EtcdNet.Core.Persistence;

/// <summary>A snapshot from the leader, held in a separate store until it is installed.</summary>
internal sealed class ReceivedState(MemberStorage storage, IncomingStore incoming, StateImage image, StateMachine.StateMachine machine, long started) : IReceivedState
{
    /// <inheritdoc/>
    public EntryId Id { get; } = new(image.AppliedTerm, image.AppliedIndex);

    /// <inheritdoc/>
    public ConfState Configuration { get; } = ConfState.Parse(machine.ConfState);

    /// <inheritdoc/>
    public void MakeDurable()
    {
        CheckpointResult result = incoming.Checkpointer.Begin(image).GetAwaiter().GetResult();
        storage.StateSaved(result, Stopwatch.GetElapsedTime(started));
    }

    /// <inheritdoc/>
    public void Install() => storage.Install(incoming, machine);

    /// <summary>
    /// Discards the snapshot in the background, because deleting large files would delay the Raft loop's heartbeats.
    /// The disk reports a failed deletion.
    /// </summary>
    public void Abandon() => Task.Run(incoming.Abandon);

    /// <summary>Verifies that the state has the index, term and configuration announced in the message.</summary>
    /// <exception cref="InvalidDataException">They differ.</exception>
    public static void ThrowUnlessExpected(StateMachine.StateMachine machine, SnapshotMetadata expected)
    {
        if (machine.ConsistentIndex != expected.Index || machine.ConsistentTerm != expected.Term
            || !ConfState.Parse(machine.ConfState).Equals(expected.ConfState))
            throw new InvalidDataException(
                $"the state is at entry {machine.ConsistentTerm}/{machine.ConsistentIndex}, but the message "
                + $"announces {expected.Term}/{expected.Index}");
    }
}
