using System.Net.Security;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Peer.Endpoints;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Runtime;
using Microsoft.AspNetCore.Http;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>Connects a member to its peers, and handles their requests on the peer port.</summary>
internal sealed class PeerNetwork : IAsyncDisposable
{
    private readonly PeerTransport _transport;
    private readonly PeerEndpoints _endpoints;

    public PeerNetwork(
        EtcdOptions options, Func<SslClientAuthenticationOptions> tls, RunningMember member,
        Func<V2Support, string> versionJson, CollectorRegistry registry, IPeerObserver? observer,
        Func<Task<PeerReport>> report, ILogger log)
    {
        ConsensusStatus self = member.Status.Current;
        var settings = new PeerTransportOptions
        {
            MemberId = self.MemberId,
            ClusterId = self.ClusterId,
            // A sole member may be a recovered copy, whose former peers still run.
            FormerMembers =
                options.Join is not null && member.StoredMembers is { Members: [_] } alone ? alone.Removed : [],
            History = member.History,
            ElectionTimeout = options.Member.ElectionTimeout,
            ReadTimeout = options.RaftReadTimeout,
            WriteTimeout = options.RaftWriteTimeout,
            LocalAddress = options.PeerLocalAddress,
            StreamBufferBytes =
                Math.Min(PeerTransportOptions.StreamBufferBytesDefault, member.Options.Entries!.QueueBytes),
            Time = FailureScope.Clock,
            Tls = tls,
            Observer = observer,
            OpenStream = static socket => new ReaderThreadStream(socket, "peers"),
            AdvertisedUrls = [.. options.InitialAdvertisePeerUrls.Select(static url => url.Text)],
        };
        _transport = new PeerTransport(settings, member.Receiver, registry, log);
        _endpoints = new PeerEndpoints(
            member.Machine.Members, self.ClusterId, () => versionJson(member.V2.Support),
            TimeProvider.System, _transport, report, new PeerAccess(options, tls, member, TimeProvider.System));
        member.Connect(_transport, new PeerClient(_transport), new HistoryClient(_transport));
    }

    /// <summary>The connections to the other members.</summary>
    public PeerTransport Transport => _transport;

    /// <inheritdoc cref="PeerEndpoints.PendingCallers"/>
    public Task PendingCallers => _endpoints.PendingCallers;

    /// <summary>Handles one request from a peer.</summary>
    public Task HandleAsync(HttpContext context) => _endpoints.HandleAsync(context);

    /// <summary>Closes every connection that this member opened.</summary>
    public ValueTask DisposeAsync() => _transport.DisposeAsync();
}
