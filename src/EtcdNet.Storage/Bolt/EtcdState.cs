using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using Google.Protobuf;

namespace EtcdNet.Storage.Bolt;

/// <summary>The contents of an etcd database other than its keys.</summary>
/// <param name="Index">The index of the last applied entry, or 0 if it is not recorded.</param>
/// <param name="Term">The term of that entry, or 0 if it is not recorded, as in etcd 3.4 and earlier.</param>
/// <param name="StorageVersion">The schema version. It is empty in etcd 3.5 and earlier.</param>
/// <param name="FinishedCompactRevision">The revision of the last finished compaction, or 0.</param>
/// <param name="Small">The remaining state. The caller may modify it before <see cref="ToImage"/>.</param>
public sealed record EtcdState(ulong Index, ulong Term, string StorageVersion, long FinishedCompactRevision, SmallState Small)
{
    /// <summary>Rejects a database with a newer schema, which EtcdNet could misinterpret.</summary>
    /// <exception cref="InvalidDataException">The schema is too new.</exception>
    public void RejectNewerSchema()
    {
        if (Version.TryParse(StorageVersion, out Version? release)
            && new Version(release.Major, release.Minor, 0) > Version.Parse(EtcdDatabase.NewestStorageVersion))
            throw new InvalidDataException(
                $"it is a database of etcd {StorageVersion}; the newest supported version is "
                + $"{EtcdDatabase.NewestStorageVersion}");
    }

    /// <summary>Converts the state for <see cref="StateMachine.StateMachine.Import"/>.</summary>
    /// <param name="newestRevision">The highest revision among the keys.</param>
    /// <param name="index">The applied index.</param>
    /// <param name="term">The term of the applied entry.</param>
    public StateImage ToImage(long newestRevision, ulong index, ulong term)
    {
        long compacted = Math.Max(0, Small.CompactRevision);
        // Compaction may have removed the latest deletion, but the revision must not decrease.
        long revision = Math.Max(Math.Max(1, newestRevision), compacted);
        return new StateImage(index, term, revision, compacted, FinishedCompactRevision, RecordCount: 0, RecordCrcSum: 0, Small.ToByteArray());
    }
}
