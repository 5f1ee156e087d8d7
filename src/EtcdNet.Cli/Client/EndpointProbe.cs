using System.Globalization;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Cli.Client;

/// <summary>Measures whichever member responds at one URL. Each step has its own timeout.</summary>
internal sealed class EndpointProbe : IDisposable
{
    private static readonly TimeSpan s_timeoutMax = TimeSpan.FromDays(24);
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMilliseconds(100);

    // Keeps the status command responsive if a member lags or has lost its quorum.
    private static readonly TimeSpan s_recheckReadTimeout = TimeSpan.FromSeconds(2);

    private readonly ClientOptions _options;
    private readonly SslClientAuthenticationOptions _tls;
    private readonly ClientConnection _connection;
    private readonly HttpProbe _http = new();
    private CertificateExpiry? _certificate;
    private bool _hasGrpcResponse;
    private bool? _requiresCertificate;
    private bool? _isV2Open = false;
    private string? _readError;
    private CertificateExpiry? _peerCertificate;
    private Recheck? _recheck;
    private Reply<SettingsResponse>? _settings;

    /// <exception cref="ConfigurationException">A TLS file or the URL's host is invalid.</exception>
    public EndpointProbe(EtcdUrl url, ClientOptions options)
    {
        (Url, _options, _tls) = (url, options, ClientTls.Load(options));
        RemoteCertificateValidationCallback verify = _tls.RemoteCertificateValidationCallback!;
        _tls.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
        {
            // Record the certificate first, because verification throws if it has expired.
            if (certificate is X509Certificate2 leaf)
                _certificate = CertificateExpiry.Of(leaf);
            return verify(sender, certificate, chain, errors);
        };
        _connection = new ClientConnection(url, new CommandSettings(options), _tls);
    }

    public EtcdUrl Url { get; }

    /// <summary>The headers to send, which hold the auth token.</summary>
    public Metadata Headers { get; set; } = [];

    /// <summary>The error to report if a call is rejected because it has no credentials.</summary>
    public string NoCredentials { get; set; } = "authentication is enabled; set --user";

    public StatusResponse? Status { get; private set; }

    /// <summary>Why <see cref="Status"/> is missing.</summary>
    public string? Error { get; private set; }

    /// <summary>Whether the server waits to join a cluster. <see cref="Error"/> then has the reason.</summary>
    public bool IsWaiting { get; private set; }

    public MemberListResponse? MemberList { get; private set; }

    /// <summary>Whether the endpoint is a <see cref="GrpcProxy"/>. It then has no member list.</summary>
    public bool IsProxy { get; private set; }

    public string? MemberListError { get; private set; }

    public HashKVResponse? Hash { get; private set; }

    public string? HashError { get; private set; }

    /// <summary>Whether authentication is enabled; null if no response has shown that.</summary>
    public bool? IsAuthEnabled { get; private set; }

    /// <summary>Whether a quorum confirmed a read in time; null if no response has shown that.</summary>
    public bool? CanRead { get; private set; }

    /// <summary>The certificate that this client presents; null if it has none.</summary>
    public X509Certificate2? ClientCertificate => _tls.ClientCertificateContext?.TargetCertificate;

    /// <summary>Whether an etcd or EtcdNet member responded, even with an error.</summary>
    public bool Responds => !IsWaiting && (_hasGrpcResponse || _http.Metrics is not null);

    /// <summary>Whether the member is a voter or a replica, as far as that is known.</summary>
    public bool ServesReads => Status is not { IsLearner: true } || Report(new Member()).ConfiguredRole() == "replica";

    /// <summary>The ID of the responding member; 0 if it is unknown.</summary>
    public ulong MemberId => (Status?.Header ?? MemberList?.Header)?.MemberId ?? MetricsId;

    /// <summary>The ID of the responding member's cluster; 0 if it is unknown.</summary>
    public ulong ClusterId => (Status?.Header ?? MemberList?.Header)?.ClusterId ?? 0;

    private ulong MetricsId => _http.Metrics?.All(MetricNames.ServerId) is [var sample, ..]
        && ulong.TryParse(sample.Label("server_id"), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong id)
            ? id
            : 0;

    /// <summary>Logs in and returns the headers: empty if authentication is disabled, null on failure.</summary>
    /// <exception cref="RpcException">The user or password is wrong.</exception>
    public async Task<Metadata?> LogInAsync(CancellationToken cancellation)
    {
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, cancellation);
        try
        {
            await _connection.AuthenticateAsync(limit.Token).ConfigureAwait(false);
            return _connection.Headers;
        }
        catch (RpcException error) when (error.Status.Detail != EtcdError.AuthFailed.Message)
        {
            return null;
        }
    }

    /// <summary>Reads the status, the member list and the HTTP resources. None of them needs a quorum.</summary>
    public async Task ObserveAsync()
    {
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
        TimeSpan connect = _options.DialTimeout > TimeSpan.Zero && _options.DialTimeout < s_timeoutMax
            ? _options.DialTimeout
            : s_timeoutMax;
        Task http = _http.ReadAsync(Url, _tls, connect, limit.Token);
        Task<Reply<MemberListResponse>> listing =
            CallAsync(EtcdMethods.MemberList, new MemberListRequest(), limit.Token);
        Reply<StatusResponse> status =
            await CallAsync(EtcdMethods.Status, new StatusRequest(), limit.Token).ConfigureAwait(false);
        Reply<MemberListResponse> members = await listing.ConfigureAwait(false);
        await http.ConfigureAwait(false);
        string? wait = await HttpProbe.ReadWaitAsync(status.Error, Url, _tls, limit.Token).ConfigureAwait(false);
        IsWaiting = wait is not null;
        (Status, Error) = (status.Response, wait ?? Explain(status.Error, _options.RequestTimeout));
        (MemberList, MemberListError) = (members.Response, Explain(members.Error, _options.RequestTimeout));
        IsProxy = GrpcProxy.Made(MemberList);
        if (IsProxy)
            (MemberList, MemberListError) = (null, $"{Url} is {GrpcProxy.Description}");
    }

    /// <summary>Tries a linearizable read, and then observes the member again.</summary>
    public async Task RecheckAsync()
    {
        if (Status?.Header is null)
            return;
        ResponseHeader? read = null;
        if (Status is { Leader: not 0 } && ServesReads)
        {
            using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
            using CancellationTokenSource shorter = Limit(s_recheckReadTimeout, limit.Token);
            Reply<RangeResponse> reply = await CallAsync(EtcdMethods.Range, Read(false), shorter.Token)
                .ConfigureAwait(false);
            read = reply.Response?.Header;
            CanRead ??= reply.Error is null || IsDenied(reply.Error) ? true : IsTimeout(reply.Error) ? false : null;
        }
        using var again = new EndpointProbe(Url, _options) { Headers = Headers };
        await again.ObserveAsync().ConfigureAwait(false);
        // Behind a load balancer, any request may have reached another member.
        ResponseHeader?[] headers = [read, MemberList?.Header, again.Status?.Header, again.MemberList?.Header];
        if (headers.All(header => header is null || (header.MemberId, header.ClusterId) == (MemberId, ClusterId)))
            _recheck = new Recheck(read?.Revision, again.Report(new Member { ID = MemberId }));
    }

    /// <summary>Sets <see cref="CanRead"/>. It retries until the timeout, because an election may be running.</summary>
    public async Task ReadAsync()
    {
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
        while (!limit.IsCancellationRequested)
        {
            RpcException? error = (await CallAsync(EtcdMethods.Range, Read(false), limit.Token)
                .ConfigureAwait(false)).Error;
            // Permissions are checked after the quorum has confirmed the read.
            CanRead = error is null || IsDenied(error) ? true
                : IsTimeout(error) || error.StatusCode == StatusCode.Unavailable ? false : null;
            _readError = Explain(error, _options.RequestTimeout);
            if (CanRead != false)
                return;
            await Task.Delay(s_retryDelay, CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>Tries a read without a token or a client certificate, to learn what the member requires.</summary>
    public async Task TryAnonymousAsync()
    {
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
        ClientOptions options = _options with { CertFile = "", KeyFile = "" };
        Task<bool?> v2 = HttpProbe.CanReadV2Async(Url, ClientTls.Load(options), limit.Token);
        using var anonymous = new ClientConnection(Url, new CommandSettings(options), ClientTls.Load(options));
        try
        {
            await anonymous.CallAsync(EtcdMethods.Range, Read(true), limit.Token).ConfigureAwait(false);
            (_requiresCertificate, IsAuthEnabled) = (false, false);
        }
        catch (RpcException error) when (IsDenied(error))
        {
            (_requiresCertificate, IsAuthEnabled) = (false, true);
        }
        catch (RpcException error)
        {
            if (Url.IsTls && _options.CertFile.Length > 0 && _hasGrpcResponse
                && error.Status.DebugException is not null && !IsTimeout(error))
            {
                _requiresCertificate = true;
            }
        }
        _isV2Open = await v2.ConfigureAwait(false) ?? (_requiresCertificate == true ? false : null);
    }

    /// <summary>Has an EtcdNet member check its settings and files.</summary>
    public async Task ReadSettingsAsync()
    {
        if (_http.EtcdVersion is not null && _http.EtcdNetVersion is null)
            return;
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
        _settings = await CallAsync(EtcdMethods.Settings, new SettingsRequest(), limit.Token).ConfigureAwait(false);
    }

    /// <summary>Reads the certificate at a member's peer URL, unless its metrics list its certificates.</summary>
    public async Task ReadPeerCertificateAsync(Member member)
    {
        if (!SecurityChecks.NeedsPeerCertificate(Report(member))
            || !Uri.TryCreate(
                member.PeerURLs.FirstOrDefault(static url => url.StartsWith("https:", StringComparison.Ordinal)),
                UriKind.Absolute, out Uri? url))
        {
            return;
        }
        using CancellationTokenSource limit = Limit(_options.RequestTimeout, CancellationToken.None);
        _peerCertificate = await HttpProbe.ReadCertificateAsync(url, limit.Token).ConfigureAwait(false);
    }

    /// <summary>Returns the fraction of the stored bytes that is history; null if it cannot be measured.</summary>
    /// <param name="mayReplay">Whether to replay the history of an etcd member, which can delay its writes.</param>
    /// <param name="timeout">The time limit.</param>
    public async Task<double?> MeasureHistoryAsync(bool mayReplay, TimeSpan timeout)
    {
        using CancellationTokenSource limit = Limit(timeout, CancellationToken.None);
        var settings = new CommandSettings(_options with { Endpoints = [_connection.Endpoint], Password = "" });
        using var member = new ClusterClient(settings) { Token = Headers };
        var client = new UsageClient(member, new UsageRequest { Depth = 1, Top = 1 });
        try
        {
            UsageResponse? usage = await client.RequestAsync(null, limit.Token).ConfigureAwait(false)
                ?? (mayReplay ? await client.ScanAsync(withHistory: true, limit.Token).ConfigureAwait(false) : null);
            // The usage omits the keys that the user may not read.
            return usage?.Total is { } total && total.Keys >= 0.9 * _http.Metrics?.Value(MetricNames.Keys)
                ? total.HistoryBytes / Math.Max(total.HistoryBytes + (double)total.LiveBytes, 1)
                : null;
        }
        catch (Exception error) when (error is RpcException or IOException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Records the hash or its error. Returns false if the revision is compacted.</summary>
    public async Task<bool> HashAsync(long revision, TimeSpan timeout)
    {
        using CancellationTokenSource limit = Limit(timeout, CancellationToken.None);
        Reply<HashKVResponse> reply =
            await CallAsync(EtcdMethods.HashKV, new HashKVRequest { Revision = revision }, limit.Token)
                .ConfigureAwait(false);
        (Hash, HashError) = (reply.Response, Explain(reply.Error, timeout));
        return reply.Error?.Status.Detail != EtcdError.Compacted.Message;
    }

    /// <summary>Returns the measurements as those of a member.</summary>
    public MemberReport Report(Member member)
    {
        // Behind a load balancer, another member may have served the HTTP requests.
        HttpProbe? http = MetricsId == 0 || MetricsId == MemberId ? _http : null;
        return new MemberReport(member)
        {
            Status = Status,
            IsReachable = Responds,
            IsWaiting = IsWaiting,
            Error = Error,
            Endpoint = Responds || IsWaiting ? Url.Text : null,
            EtcdNetVersion = http?.EtcdNetVersion,
            EtcdVersion = Responds ? http?.EtcdVersion : null,
            Metrics = http?.Metrics,
            Clock = Responds ? http?.Clock : null,
            Certificates = _certificate is null ? [] : [_certificate],
            PeerCertificate = _peerCertificate,
            CanRead = CanRead,
            ReadError = CanRead is null ? _readError : null,
            IsV2Open = _isV2Open,
            Hash = Hash,
            RequiresClientCertificate = _requiresCertificate,
            MemberList = MemberList,
            Recheck = _recheck,
            Settings = _settings?.Response,
            SettingsError = _settings?.Error is { StatusCode: StatusCode.Unimplemented }
                ? "only later versions of EtcdNet report their settings"
                : Explain(_settings?.Error, _options.RequestTimeout),
        };
    }

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();

    private static CancellationTokenSource Limit(TimeSpan timeout, CancellationToken cancellation)
    {
        var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(TimeSpan.FromTicks(Math.Clamp(timeout.Ticks, 0, s_timeoutMax.Ticks)));
        return limit;
    }

    private static RangeRequest Read(bool serializable) =>
        new() { Key = ByteString.CopyFromUtf8("health"), CountOnly = true, Serializable = serializable };

    private static bool IsDenied(RpcException error) =>
        error.StatusCode == StatusCode.PermissionDenied || error.Status.Detail == EtcdError.UserEmpty.Message;

    private static bool IsTimeout(RpcException error) =>
        error.StatusCode is StatusCode.Cancelled or StatusCode.DeadlineExceeded
        || error.Status.DebugException?.GetBaseException() is TimeoutException or OperationCanceledException;

    private string? Explain(RpcException? error, TimeSpan timeout) => error switch
    {
        null => null,
        { StatusCode: StatusCode.Cancelled or StatusCode.DeadlineExceeded } =>
            $"no response within {GoValue.FormatDuration(timeout)}",
        { StatusCode: StatusCode.PermissionDenied } => "permission denied; the user needs the root role",
        _ when error.Status.Detail == EtcdError.UserEmpty.Message => NoCredentials,
        _ when error.Status.Detail == EtcdError.NotSupportedForLearner.Message =>
            "the endpoint is a learner; add a voting member to --endpoints",
        _ when _options.Endpoints.Contains(Url) => ClientFailure.Explain(error, Url, _options),
        // The advice after the first sentence is about --endpoints, so it does not apply to a discovered URL.
        _ => $"{ClientFailure.Explain(error, Url, _options).Split(". ")[0]} ({Url})",
    };

    private async Task<Reply<TResponse>> CallAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new()
    {
        try
        {
            using AsyncUnaryCall<IMessage> call = _connection.Calls.AsyncUnaryCall(
                method, null, new CallOptions(Headers, cancellationToken: cancellation), request);
            TResponse response = (TResponse)await call.ResponseAsync.ConfigureAwait(false);
            _hasGrpcResponse = true;
            return new Reply<TResponse>(response, null);
        }
        catch (RpcException error)
        {
            if (error.Status.Detail.StartsWith("etcdserver:", StringComparison.Ordinal))
                _hasGrpcResponse = true;
            if (IsDenied(error))
                IsAuthEnabled = true;
            return new Reply<TResponse>(null, error);
        }
    }

    private sealed record Reply<T>(T? Response, RpcException? Error)
        where T : class;
}
