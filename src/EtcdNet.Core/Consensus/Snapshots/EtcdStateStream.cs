using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// Reads a snapshot from an etcd leader. The stream holds its database, and the Raft message holds the membership.
/// </summary>
internal static class EtcdStateStream
{
    /// <summary>Imports the snapshot into a new state machine and an empty store.</summary>
    /// <param name="opening">The bytes already read from the stream.</param>
    /// <param name="rest">The rest of the stream.</param>
    /// <param name="message">The snapshot from the Raft message.</param>
    /// <param name="incoming">The empty store.</param>
    /// <param name="machine">The state machine that uses that store.</param>
    /// <param name="more">Called about once per MiB; may throw to abort.</param>
    /// <returns>An image of the state, including its record count.</returns>
    /// <exception cref="InvalidDataException">
    /// The database is corrupted, is from a newer version, or does not match the message.
    /// </exception>
    /// <exception cref="IOException">Reading the stream failed.</exception>
    public static StateImage Read(ReadOnlySpan<byte> opening, Stream rest, Snapshot message, IncomingStore incoming, StateMachine.StateMachine machine, Action more)
    {
        using StreamedDatabase database = StreamedDatabase.Receive(incoming.Disk, incoming.Backend.Directory, opening, rest, more);
        EtcdDatabaseReader reader = database.Open();
        EtcdState state = reader.ReadState();
        SnapshotMetadata metadata = message.Metadata;
        ThrowUnlessExpected(state, metadata);
        state.Small.ConfState = metadata.ConfState.ToProtobuf().ToByteString();
        SetMembers(state.Small, message);
        // etcd 3.5 sends its v2 store in the message. Later releases keep none and send only a placeholder.
        bool hasV2Store = !message.Data.IsEmpty && EtcdVersion.Minor(state.Small.ClusterVersion) is not { Minor: >= 6 };
        state.Small.V2 = hasV2Store ? new V2Image { Store = ByteString.CopyFrom(message.Data.Span) } : null;
        long newest = reader.CopyKeys(incoming.Backend, _ => more());
        machine.Import(state.ToImage(newest, metadata.Index, metadata.Term), incoming.Backend);
        return machine.Capture();
    }

    /// <summary>
    /// Checks the database's version and position. An etcd leader that is still replaying its log after a restart may
    /// send a database that is ahead of the message. Its next snapshot will match.
    /// </summary>
    private static void ThrowUnlessExpected(EtcdState state, SnapshotMetadata metadata)
    {
        if (EtcdVersion.FindLater(state) is { } later)
            throw new InvalidDataException(
                $"the database is from etcd {later}, but this member supports up to {EtcdVersion.Cluster}");
        if (EmptyKeyPermissions.FindProblem(state.Small.Auth) is { } problem)
            throw new InvalidDataException(problem);
        if ((state.Index, state.Term) != (metadata.Index, metadata.Term))
            throw new InvalidDataException(
                $"the database is at entry {state.Term}/{state.Index}, but the message announces "
                + $"{metadata.Term}/{metadata.Index}");
    }

    /// <summary>
    /// Takes the membership from the message, which is authoritative in every etcd version. Up to 3.5, the database may
    /// be stale: it can list the members of the cluster it was restored from, and promoted voters as learners. Since
    /// 3.6 the message is built from the database, and since 3.8 it omits the members. Learner status always comes from
    /// the Raft configuration.
    /// </summary>
    private static void SetMembers(SmallState state, Snapshot message)
    {
        if (EtcdV2Store.Read(message.Data) is { } known)
        {
            state.Members.Clear();
            state.Members.AddRange(known.Members.Select(MemberCodec.Write));
            state.RemovedMembers.Clear();
            state.RemovedMembers.AddRange(known.Removed);
            state.ClusterVersion = known.ClusterVersion;
        }
        ConfState configuration = message.Metadata.ConfState;
        foreach (Protocol.Membershippb.Member member in state.Members)
            member.RaftAttributes.IsLearner = configuration.Learners.Contains(member.ID) || configuration.LearnersNext.Contains(member.ID);
    }
}
