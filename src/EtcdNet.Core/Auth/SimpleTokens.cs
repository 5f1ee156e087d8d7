using System.Globalization;
using System.Security.Cryptography;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Auth;
using Token = EtcdNet.Core.Auth.TokenTable.Token;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Implements etcd's simple tokens: 16 letters, a dot, and the index of the entry before the login entry. Each member
/// keeps a token in memory until it has been unused on that member for its lifetime, or until newer tokens need
/// its memory. With a <see cref="TokenPersistence"/>, tokens survive restarts.
/// </summary>
/// <param name="lifetime">How long an unused token stays valid (<c>--auth-token-ttl</c>).</param>
/// <param name="reads">Waits for this member to catch up if a token's entry is not applied yet.</param>
/// <param name="appliedIndex">Returns the last applied index.</param>
/// <param name="replayedUpTo">
/// The last entry acknowledged before the restart. Tokens up to it may have expired since.
/// </param>
/// <param name="time">Clock.</param>
public sealed class SimpleTokens(
    TimeSpan lifetime, IReadIndexGate reads, Func<ulong> appliedIndex, ulong replayedUpTo, TimeProvider time) : ITokenProvider, IAuthObserver, IDisposable
{
    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    private const int PrefixLength = 16;
    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(1);

    private readonly TokenTable _tokens = new();
    private readonly Lock _timerGate = new();

    // Held while the file is written, which can be slow. The applier must never take it.
    private readonly Lock _fileGate = new();
    private TokenPersistence? _memory;
    private ITimer? _saving;
    private bool _isDisposed;
    private long _saved = time.GetTimestamp();
    private long _swept = time.GetTimestamp();

    /// <summary>The number of tokens in memory, including expired tokens that were not swept yet.</summary>
    public int Count => _tokens.Count;

    /// <summary>Returns the memory that the tokens may take.</summary>
    internal Func<long> BytesMax { get; init; } = static () => long.MaxValue;

    /// <summary>Called when tokens were dropped for lack of memory.</summary>
    internal Action? Dropped { get; init; }

    /// <summary>Restores the tokens that were saved before the restart. Call it before any entry is applied.</summary>
    internal void Remember(TokenPersistence memory)
    {
        _memory = memory;
        foreach ((string text, PersistedToken token) in memory.AtCheckpoint())
            Revive(text, token.User, token.LastUse);
        // Without a token file, the tokens of logins that are replayed from the WAL are not restored. Create the file
        // now, so that later tokens survive a restart.
        if (memory.IsNew)
            _ = Task.Run(SaveFirst);
    }

    /// <inheritdoc/>
    public string NewPrefix() => RandomNumberGenerator.GetString(Letters, PrefixLength);

    /// <inheritdoc/>
    public string Issue(string user, ulong revision, string applied) => applied;

    /// <inheritdoc/>
    public async ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation)
    {
        if (FindKnown(token, revision) is { } known)
            return known;
        // Another member may have responded to the login before this member applied its entry.
        if (IndexOf(token) is not { } index)
            return null;
        // The entry may have been applied since the first lookup, so look again even without waiting.
        if (index >= appliedIndex())
            await reads.WaitAsync(cancellation).ConfigureAwait(false);
        return FindKnown(token, revision);
    }

    /// <inheritdoc/>
    public Caller? FindKnown(string token, ulong revision) =>
        Find(token) is { } known ? new Caller(known.User, revision) : null;

    /// <inheritdoc/>
    public void OnAuthenticated(ulong index, string user, string token)
    {
        if (index <= replayedUpTo)
        {
            if (_memory?.LastUse(index, token) is { } lastUse)
                Revive(token, user, lastUse);
            return;
        }
        if (_tokens.Find(token) is not null)
            throw new InvalidOperationException("duplicate token");
        Sweep();
        Add(token, user, time.GetTimestamp());
        SaveSoon();
    }

    /// <inheritdoc/>
    public void OnUserInvalidated(string user)
    {
        _tokens.RemoveAllOf(user);
        SaveSoon();
    }

    /// <inheritdoc/>
    public void OnAllInvalidated()
    {
        _tokens.Clear();
        SaveSoon();
    }

    /// <summary>Saves the tokens a final time. Call it after the last entry was applied.</summary>
    public void Dispose()
    {
        lock (_timerGate)
        {
            _isDisposed = true;
            _saving?.Dispose();
        }
        lock (_fileGate)
            SaveUnderLock();
    }

    /// <summary>Returns the index in a token, or null if the token is malformed.</summary>
    internal static ulong? IndexOf(string token)
    {
        string[] parts = token.Split('.');
        return parts.Length == 2 && ulong.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out ulong index) ? index : null;
    }

    private void Revive(string text, string user, DateTimeOffset lastUse)
    {
        TimeSpan unused = WallClock.Between(lastUse, WallClock.Now(time));
        // If the clock was set back, the token's age is unknown, so drop it.
        if (unused >= TimeSpan.Zero && unused <= lifetime)
            Add(text, user, time.GetTimestamp() - (long)(unused.TotalSeconds * time.TimestampFrequency));
    }

    private void Add(string text, string user, long lastUse)
    {
        _tokens.Add(text, user, lastUse);
        if (_tokens.Trim(BytesMax()))
            Dropped?.Invoke();
    }

    /// <summary>Schedules a save, at least <c>SaveInterval</c> after the previous one.</summary>
    private void SaveSoon()
    {
        if (_memory is null)
            return;
        lock (_timerGate)
        {
            if (_isDisposed || _saving is not null)
                return;
            TimeSpan wait = SaveInterval - time.GetElapsedTime(_saved);
            _saving = time.CreateTimer(_ => Save(), null, wait > TimeSpan.Zero ? wait : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    private void Save()
    {
        lock (_fileGate)
        {
            lock (_timerGate)
            {
                if (_isDisposed)
                    return;
                _saving?.Dispose();
                _saving = null;
                Volatile.Write(ref _saved, time.GetTimestamp());
            }
            SaveUnderLock();
        }
    }

    private void SaveFirst()
    {
        lock (_fileGate)
        {
            if (Volatile.Read(ref _isDisposed))
                return;
            if (appliedIndex() < replayedUpTo)
                _memory!.Save(replayedUpTo, WallClock.Now(time), static () => new Dictionary<string, PersistedToken>());
            else
                SaveUnderLock();
        }
    }

    /// <summary>
    /// Saves the tokens unless the WAL is still being replayed. During the replay the existing file must not be
    /// overwritten, because only it records which of the replayed tokens had expired.
    /// </summary>
    private void SaveUnderLock()
    {
        ulong index = appliedIndex();
        if (index >= replayedUpTo)
            _memory?.Save(index, WallClock.Now(time), Collect);
    }

    private Dictionary<string, PersistedToken> Collect() => _tokens.All.Where(token => !HasEnded(token)).ToDictionary(
        static token => token.Text,
        token => new PersistedToken(token.User, WallClock.Now(time) - time.GetElapsedTime(token.LastUse)));

    private Token? Find(string text)
    {
        if (_tokens.Find(text) is not { } token)
            return null;
        if (HasEnded(token))
        {
            _tokens.Remove(token);
            return null;
        }
        token.Use(time.GetTimestamp());
        // Keep the saved last-use times accurate to a tenth of the lifetime.
        if (_memory is not null && time.GetElapsedTime(Volatile.Read(ref _saved)) > lifetime / 10)
            SaveSoon();
        return token;
    }

    private bool HasEnded(Token token) => time.GetElapsedTime(token.LastUse) > lifetime;

    private void Sweep()
    {
        if (time.GetElapsedTime(_swept) < SweepInterval)
            return;
        _swept = time.GetTimestamp();
        foreach (Token token in _tokens.All.Where(HasEnded))
            _tokens.Remove(token);
    }
}
