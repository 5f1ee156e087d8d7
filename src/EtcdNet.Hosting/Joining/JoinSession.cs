using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdnetpb;
using Serilog;

namespace EtcdNet.Hosting.Joining;

/// <summary>What a process with <c>--etcdnet-join</c> keeps while it waits, runs a member and waits again.</summary>
internal sealed class JoinSession : IDisposable
{
    private readonly Func<SslClientAuthenticationOptions> _tls;
    private volatile string? _token;
    private volatile bool _isTokenUnreadable;

    public JoinSession(EtcdOptions options, Func<SslClientAuthenticationOptions> tls, TimeProvider time, ILogger log)
    {
        (Options, _tls, Time, Log) = (options, tls, time, log.ForContext<JoinSession>());
        _token = JoinReader.ReadToken(Settings);
        var timeouts = new ConnectTimeouts(options.Member.ElectionTimeout, TimeProvider.System);
        // The leader connects back to the candidate before it responds.
        TimeSpan timeout = (2 * timeouts.Total(Settings.Urls.Any(static url => url.IsTls))) + options.RaftReadTimeout;
        Channel = new JoinChannel(
            BoundDialer.NewHandler(options.PeerLocalAddress, tls, timeouts: timeouts), timeout, ReloadToken);
    }

    public EtcdOptions Options { get; }

    public JoinOptions Settings => Options.Join!;

    public TimeProvider Time { get; }

    public ILogger Log { get; }

    public JoinChannel Channel { get; }

    public JoinRules Rules { get; } = new();

    /// <summary>The certificate that this member presents to its peers, or null.</summary>
    public X509Certificate2? OwnCertificate => _tls().ClientCertificateContext?.TargetCertificate;

    /// <summary>Returns a card with the configuration.</summary>
    public JoinCard NewCard() => new()
    {
        Name = Options.Name,
        PeerUrls = { Options.InitialAdvertisePeerUrls.Select(static url => url.Text) },
        ListedUrls = { Settings.Urls.Select(static url => url.Text) },
        ClusterToken = Options.Member.ClusterToken,
        IsReplica = Options.IsReplica,
    };

    public void Dispose() => Channel.Dispose();

    private string? ReloadToken()
    {
        try
        {
            (_token, _isTokenUnreadable) = (JoinReader.ReadToken(Settings), false);
        }
        catch (ConfigurationException error)
        {
            if (!_isTokenUnreadable)
                Log.With(("error", error.Message)).Warning("cannot reload the join token; keeping the previous one");
            _isTokenUnreadable = true;
        }
        return _token;
    }
}
