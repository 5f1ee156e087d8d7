using System.Globalization;
using System.Net.Sockets;
using System.Security.Authentication;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Logging;
using Prometheus;
using Serilog;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// The state that all connections to one peer share: its ID, URLs, connection status and HTTP clients. Thread-safe.
/// </summary>
internal sealed class PeerLink
{
    /// <summary>
    /// How long after this link's creation a peer that has never connected is assumed to be still starting.
    /// </summary>
    private static readonly TimeSpan _startLimit = TimeSpan.FromSeconds(30);

    /// <summary>The time after which the pool has closed a connection that no request has used.</summary>
    private static readonly TimeSpan s_poolDrainTime = TimeSpan.FromSeconds(7);

    private readonly PeerMetrics _metrics;
    private readonly Gauge.Child _active;
    private readonly Lock _gate = new();
    private volatile UrlPicker _urls;
    private readonly long _created;
    private readonly LogThrottle _notes;
    private int _connected;
    private long? _firstActive;
    private long _activeSince;
    private long? _lastRefused;
    private string? _dialResult;

    public PeerLink(ulong id, IReadOnlyList<Uri> urls, PeerTransportOptions options, IPeerReceiver receiver, PeerMetrics metrics, HttpClient http, HttpClient streams, ILogger log)
    {
        (Id, Name, _urls, Options, Receiver, _metrics, Http, Streams) = (id, PeerHeaders.Hex(id), new UrlPicker(urls), options, receiver, metrics, http, streams);
        Log = log.ForContext("RemotePeerId", Name);
        _created = options.Time.GetTimestamp();
        _notes = new LogThrottle(options.Time, linesMax: 1);
        _active = metrics.ActivePeers.WithLabels(PeerHeaders.Hex(options.MemberId), Name);
        SentBytes = metrics.SentBytes.WithLabels(Name);
        ReceivedBytes = metrics.ReceivedBytes.WithLabels(Name);
        SendFailures = metrics.SendFailures.WithLabels(Name);
        ReceiveFailures = metrics.ReceiveFailures.WithLabels(Name);
    }

    public ulong Id { get; }

    /// <summary>The id in hex.</summary>
    public string Name { get; }

    /// <summary>The last known URLs of the peer.</summary>
    public UrlPicker Urls
    {
        get => _urls;
        set => _urls = value;
    }

    public PeerTransportOptions Options { get; }

    public IPeerReceiver Receiver { get; }

    public HttpClient Http { get; }

    /// <summary>The client for message streams. Continuations of its reads must not block their thread.</summary>
    public HttpClient Streams { get; }

    public ILogger Log { get; }

    public Counter.Child SentBytes { get; }

    public Counter.Child ReceivedBytes { get; }

    public Counter.Child SendFailures { get; }

    public Counter.Child ReceiveFailures { get; }

    /// <summary>The number of times that the append stream has received data.</summary>
    public long AppendActivity { get; set; }

    /// <summary>The version that the peer last reported, or null.</summary>
    public string? Version { get; set; }

    /// <summary>The clock timestamp since which at least one stream has been continuously connected, or null.</summary>
    public long? ActiveSince
    {
        get
        {
            lock (_gate)
                return _connected > 0 ? _activeSince : null;
        }
    }

    /// <summary>The result of the latest new connection, which is exported as a metric; null to export none.</summary>
    public string? DialResult
    {
        get => Volatile.Read(ref _dialResult);
        set
        {
            lock (_gate)
            {
                if (value is not null)
                    _metrics.DialResults.WithLabels(Name, value).Set(1);
                if (_dialResult is { } old && old != value)
                    _metrics.DialResults.RemoveLabelled(Name, old);
                _dialResult = value;
            }
        }
    }

    /// <summary>Records a connected stream in either direction. <see cref="Disconnected"/> must follow.</summary>
    public void Connected()
    {
        lock (_gate)
        {
            if (_connected++ > 0)
                return;
            _activeSince = Options.Time.GetTimestamp();
            _firstActive ??= _activeSince;
            _active.Set(1);
        }

        Log.Information("peer became active");
    }

    /// <summary>Records that a stream has ended.</summary>
    /// <param name="why">The reason.</param>
    /// <param name="isWanted">Whether this member closed it, at shutdown or because the peer was removed.</param>
    public void Disconnected(string why, bool isWanted)
    {
        lock (_gate)
        {
            if (--_connected > 0)
                return;
            _active.Set(0);
        }

        _metrics.DisconnectedPeers.WithLabels(PeerHeaders.Hex(Options.MemberId), Name).Inc();
        if (!isWanted)
            Log.Warning("peer became inactive (message send to peer failed): {Reason}", why);
    }

    /// <summary>Reports that a message was not delivered.</summary>
    public void Dropped()
    {
        SendFailures.Inc();
        Receiver.ReportUnreachable(Id);
    }

    /// <summary>Records and logs that the peer was unreachable or rejected a request.</summary>
    /// <param name="url">The URL that was tried.</param>
    /// <param name="purpose">What the connection was for.</param>
    /// <param name="began">The timestamp of the start of the attempt.</param>
    /// <param name="error">The failure.</param>
    public void NoteFailure(Uri url, string purpose, long began, Exception error)
    {
        if (error is PeerRefusedException)
        {
            lock (_gate)
                _lastRefused = Options.Time.GetTimestamp();
        }
        var shown = PeerUri.Text(url);
        if (MayHaveBeenStarting(began) && error is PeerRefusedException { IsUnknown: true } or { InnerException: SocketException { SocketErrorCode: SocketError.ConnectionRefused or SocketError.HostNotFound } })
            Note(log => log.Information("waiting for peer {PeerUrl} to start: {Reason}", shown, Root(error)));
        else
            Note(log => log.Warning("cannot connect to peer {PeerUrl} ({Purpose}): {Reason}", shown, purpose, Root(error)));
    }

    /// <summary>
    /// Whether a failure at the given time is expected because the peer may not have started yet: the peer had never
    /// been connected by then, and <c>_startLimit</c> had not elapsed. The current status is not used, because the peer
    /// may have connected to this member since the failure.
    /// </summary>
    private bool MayHaveBeenStarting(long moment)
    {
        lock (_gate)
            return (_firstActive is not { } active || moment <= active) && Options.Time.GetElapsedTime(_created, moment) < _startLimit;
    }

    /// <summary>Writes a recurring log message, at most once every ten seconds.</summary>
    public void Note(Action<ILogger> write)
    {
        if (_notes.Admit(Log) is { } line)
            write(line);
    }

    /// <summary>Returns the cause of a failed request. That of a failed handshake is the innermost exception.</summary>
    public static string Root(Exception error) => error.GetBaseException().Message switch
    {
        var cause when cause.Contains(" alert ", StringComparison.Ordinal) =>
            $"the peer ended the TLS handshake, probably because it rejects this member's certificate ({cause})",
        var cause when error.InnerException is AuthenticationException => cause,
        _ => (error.InnerException ?? error).Message,
    };

    /// <summary>Creates a request with the headers that identify this member.</summary>
    public HttpRequestMessage Request(HttpMethod method, Uri url, string path)
    {
        var request = new HttpRequestMessage(method, new Uri(url, path)) { Version = System.Net.HttpVersion.Version11 };
        request.Headers.TryAddWithoutValidation(PeerHeaders.From, PeerHeaders.Hex(Options.MemberId));
        request.Headers.TryAddWithoutValidation(PeerHeaders.ServerVersion, Options.ServerVersion);
        request.Headers.TryAddWithoutValidation(PeerHeaders.MinClusterVersion, PeerHeaders.OldestCluster);
        request.Headers.TryAddWithoutValidation(PeerHeaders.ClusterId, PeerHeaders.Hex(Options.ClusterId));
        request.Headers.TryAddWithoutValidation(PeerHeaders.PeerUrls, string.Join(',', Options.AdvertisedUrls));
        if (Options.History is { } history)
            request.Headers.TryAddWithoutValidation(PeerHeaders.History, PeerHeaders.Hex(history.Identity.Id));
        // A rejection may come from another process that has the peer's former address. Closing each pooled connection
        // after its next request makes the following one resolve the name again.
        lock (_gate)
        {
            if (_lastRefused is { } refused && Options.Time.GetElapsedTime(refused) < s_poolDrainTime)
                request.Headers.ConnectionClose = true;
        }
        return request;
    }

    /// <summary>Checks that a response has the status <paramref name="wanted"/>.</summary>
    /// <exception cref="PeerRefusedException">The response has another status.</exception>
    public static async Task CheckAsync(HttpResponseMessage answer, System.Net.HttpStatusCode wanted, CancellationToken cancellation)
    {
        if (answer.StatusCode == wanted)
            return;
        var text = (await answer.Content.ReadAsStringAsync(cancellation).ConfigureAwait(false)).TrimEnd('\n');
        var removed = answer.StatusCode is System.Net.HttpStatusCode.Gone or System.Net.HttpStatusCode.Forbidden;
        if (answer.StatusCode == System.Net.HttpStatusCode.Gone || (removed && text.Contains("removed member", StringComparison.Ordinal)))
            throw new PeerRefusedException("the member has been permanently removed from the cluster", isRemoved: true);
        var reason = PeerRefusedException.Advice(text) is { } advice
            ? $"{text}: {advice}" : string.Create(CultureInfo.InvariantCulture, $"status {(int)answer.StatusCode}: {text}");
        throw new PeerRefusedException(reason)
        {
            IsUnknown = text is PeerHeaders.UnknownSender or PeerHeaders.HistoryPending,
        };
    }
}
