namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>Derives an index entry from a stored record, and decides which records are acceptable.</summary>
internal static class StoredVersion
{
    /// <summary>Returns the version that a record of a state describes, and its key.</summary>
    /// <exception cref="StateCorruptedException">The record is newer than the state.</exception>
    /// <exception cref="BackendCorruptedException">The record is invalid.</exception>
    public static KeyVersion Parse(
        StateImage state, Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue, out ReadOnlySpan<byte> key)
    {
        RecordFields fields = Read(revision, info, keyValue);
        if (revision.Main > state.Revision)
            throw new StateCorruptedException(
                $"record {revision} is newer than the checkpoint's revision {state.Revision}");
        var version = new KeyVersion { Main = revision.Main, Sub = revision.Sub, Crc = info.Crc };
        (version.Address, version.Size) = (info.Address, keyValue.Length + info.OmittedBytes);
        if (!info.Tombstone)
            (version.Create, version.Version, version.Lease) = (fields.CreateRevision, fields.Version, fields.Lease);
        if (!version.IsInRange)
            throw new BackendCorruptedException(revision, "its revision, create revision or version is out of range");
        key = fields.Key;
        return version;
    }

    private static RecordFields Read(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue)
    {
        // etcd's "snapshot restore --bump-revision" advances the revision with an empty record. Treat it as a put of
        // the empty key, which no client can request.
        if (keyValue.IsEmpty && !info.Tombstone)
            return new RecordFields { CreateRevision = revision.Main, ModRevision = revision.Main, Version = 1 };
        if (!KeyValueCodec.TryDecode(keyValue, out RecordFields fields) || fields.Key.IsEmpty)
            throw new BackendCorruptedException(revision, "it is not a valid KeyValue");
        return info.Tombstone
            || (fields.ModRevision == revision.Main && fields.Version > 0 && fields.CreateRevision > 0)
            ? fields
            : throw new BackendCorruptedException(revision, "its revision or version fields are inconsistent");
    }
}
