using System.Collections.Concurrent;

namespace EtcdNet.Core.Auth;

/// <summary>The simple tokens of a member, within a memory limit. Thread-safe, and lookups take no lock.</summary>
internal sealed class TokenTable
{
    // The estimates include the copies that loading and saving the token file need. It repeats the user's name.
    private const int TokenBytes = 800;
    private const int BytesPerNameCharacter = 16;

    private readonly ConcurrentDictionary<string, Token> _tokens = new(StringComparer.Ordinal);
    private readonly Dictionary<string, LinkedList<Token>> _byUser = new(StringComparer.Ordinal);
    private readonly Lock _gate = new();
    private long _bytes;

    public int Count => _tokens.Count;

    /// <summary>Lists the tokens without blocking changes.</summary>
    public IEnumerable<Token> All => _tokens.Select(static pair => pair.Value);

    public Token? Find(string text) => _tokens.TryGetValue(text, out Token? token) ? token : null;

    /// <summary>Adds a token, or replaces one with the same text.</summary>
    public void Add(string text, string user, long lastUse)
    {
        lock (_gate)
        {
            if (Find(text) is { } old)
                Remove(old);
            if (!_byUser.TryGetValue(user, out LinkedList<Token>? own))
                _byUser.Add(user, own = []);
            var token = new Token(text, own.First?.Value.User ?? user, lastUse);
            own.AddLast(token.Place);
            _tokens[text] = token;
            _bytes += BytesOf(token);
        }
    }

    /// <summary>
    /// Removes tokens if they exceed a limit, and returns whether it did. The users whose tokens take the most memory
    /// lose their least recently used ones, so one user's logins do not displace the tokens of others.
    /// </summary>
    public bool Trim(long bytesMax)
    {
        lock (_gate)
        {
            if (_bytes <= bytesMax)
                return false;
            IEnumerable<Token> victims = _byUser.Values
                .SelectMany(static own => own.OrderByDescending(static token => token.LastUse).Index())
                .OrderByDescending(static ranked => ranked.Index * BytesOf(ranked.Item))
                .ThenBy(static ranked => ranked.Item.LastUse)
                .Select(static ranked => ranked.Item);
            // Make room for many logins, so that sorting is rare.
            foreach (Token token in victims.TakeWhile(_ => _bytes > bytesMax - (bytesMax / 8)))
                Remove(token);
            return true;
        }
    }

    /// <summary>Removes a token, unless it is already gone.</summary>
    public void Remove(Token token)
    {
        lock (_gate)
        {
            if (token.Place.List is not { } own)
                return;
            _tokens.TryRemove(token.Text, out _);
            own.Remove(token.Place);
            if (own.Count == 0)
                _byUser.Remove(token.User);
            _bytes -= BytesOf(token);
        }
    }

    public void RemoveAllOf(string user)
    {
        lock (_gate)
        {
            while (_byUser.TryGetValue(user, out LinkedList<Token>? own))
                Remove(own.First!.Value);
        }
    }

    public void Clear()
    {
        foreach (Token token in All)
            Remove(token);
    }

    private static long BytesOf(Token token) => TokenBytes + (BytesPerNameCharacter * token.User.Length);

    /// <summary>A token with its user, and the timestamp of its last use.</summary>
    internal sealed class Token
    {
        private long _lastUse;

        public Token(string text, string user, long lastUse) =>
            (Text, User, _lastUse, Place) = (text, user, lastUse, new LinkedListNode<Token>(this));

        public string Text { get; }

        public string User { get; }

        public long LastUse => Volatile.Read(ref _lastUse);

        /// <summary>The token's node in the list of its user.</summary>
        public LinkedListNode<Token> Place { get; }

        public void Use(long at) => Volatile.Write(ref _lastUse, at);
    }
}
