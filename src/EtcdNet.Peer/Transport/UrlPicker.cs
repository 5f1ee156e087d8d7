namespace EtcdNet.Peer.Transport;

/// <summary>Selects among a member's URLs. It uses one until it fails, and then the next. Thread-safe.</summary>
internal sealed class UrlPicker(IReadOnlyList<Uri> urls)
{
    private volatile State _state = urls.Count > 0 ? new State([.. urls], 0) : throw new ArgumentException("a member needs at least one URL", nameof(urls));

    public Uri Current => _state.Current;

    public IReadOnlyList<Uri> All => _state.Urls;

    /// <summary>Moves to the next URL after a failure, unless the given URL is no longer the current one.</summary>
    public void Failed(Uri url)
    {
        var state = _state;
        if (state.Current == url)
            Interlocked.CompareExchange(ref _state!, state.Next(), state);
    }

    private sealed record State(Uri[] Urls, int At)
    {
        public Uri Current => Urls[At];

        public State Next() => this with { At = (At + 1) % Urls.Length };
    }
}
