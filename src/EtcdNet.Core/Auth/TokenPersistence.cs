namespace EtcdNet.Core.Auth;

/// <summary>
/// Restores simple tokens after a restart. Replaying the WAL from the last checkpoint creates and invalidates the
/// tokens of the replayed entries. The token file supplies the rest: which tokens existed at the checkpoint, and which
/// have expired.
/// </summary>
/// <remarks>
/// etcd gives a full lifetime to every token whose login it replays, and loses all others: tokens from before the last
/// write, and all tokens after a SIGTERM.
/// </remarks>
/// <param name="file">The token file.</param>
/// <param name="checkpoint">The last index in the recovered checkpoint.</param>
/// <param name="revision">Returns the current auth revision, initially that of the checkpoint.</param>
internal sealed class TokenPersistence(TokenFile file, ulong checkpoint, Func<ulong> revision)
{
    private readonly PersistedTokens? _kept = file.Load();

    /// <summary>Whether no token file was found, because the member is new or last ran a release without one.</summary>
    public bool IsNew => _kept is null;

    /// <summary>Returns the tokens that existed at the checkpoint.</summary>
    public IEnumerable<KeyValuePair<string, PersistedToken>> AtCheckpoint()
    {
        // If the checkpoint is newer than the file, an auth change in between may have invalidated tokens.
        if (_kept is null || (_kept.Index < checkpoint && _kept.Revision != revision()))
            return [];
        return _kept.Tokens.Where(token => SimpleTokens.IndexOf(token.Key) < checkpoint);
    }

    /// <summary>
    /// Returns the last use of a token whose login entry is being replayed, or null if the token had expired.
    /// </summary>
    public DateTimeOffset? LastUse(ulong index, string token)
    {
        if (_kept is null)
            return null;
        if (_kept.Tokens.TryGetValue(token, out PersistedToken? known))
            return known.LastUse;
        // The token is not in the file. If its login is newer than the file, it happened just before the process
        // exited, because logins are saved within moments. Otherwise the token had expired.
        return index > _kept.Index ? file.LastWalWrite : null;
    }

    /// <summary>Saves the current tokens.</summary>
    /// <param name="index">The last applied index, which must be read first.</param>
    /// <param name="now">The current time.</param>
    /// <param name="tokens">Collects the tokens.</param>
    public void Save(ulong index, DateTimeOffset now, Func<IReadOnlyDictionary<string, PersistedToken>> tokens)
    {
        ulong before = revision();
        file.Save(new PersistedTokens(index, before, now, tokens()));
    }
}
