using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Options;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Membership;

/// <summary>Publishes this member's name and client URLs to the cluster through the Raft log.</summary>
internal sealed class AttributePublisher(MemberOptions options, IConsensusStatus status, IProposer proposer, PeerVersions releases, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(100);

    private readonly ILogger _log = log.ForContext<AttributePublisher>();

    /// <summary>
    /// Proposes the attributes, retrying until they are applied locally. Early attempts time out quickly, because a
    /// proposal forwarded before the leader is connected is lost, and duplicates are harmless.
    /// </summary>
    /// <exception cref="EtcdException">The member stops.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task PublishAsync(CancellationToken cancellation)
    {
        InternalRaftRequest attributes = await releases.AttributesAsync(options.Name, options.ClientUrls, cancellation).ConfigureAwait(false);
        for (int attempt = 0; !await TryPublishAsync(attributes, TimeSpan.FromMilliseconds(250 << Math.Min(attempt, 6)), cancellation).ConfigureAwait(false); attempt++)
            cancellation.ThrowIfCancellationRequested();
    }

    private async Task<bool> TryPublishAsync(InternalRaftRequest attributes, TimeSpan patience, CancellationToken cancellation)
    {
        using var patienceOver = new CancellationTokenSource(patience, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, patienceOver.Token);
        try
        {
            // Clone the request, because each attempt needs its own header.
            await proposer.ProposeAsync(attributes.Clone(), limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return false;
        }
        catch (EtcdException error) when (error.Message != EtcdError.Stopped.Message)
        {
            _log.Warning("failed to publish local member to cluster through raft: {Reason}", error.Message);
            // Pause, because proposals are rejected immediately while this member has a large apply backlog.
            await Task.Delay(s_pause, time, cancellation).ConfigureAwait(false);
            return false;
        }

        _log.Information(
            "published local member to cluster through raft; local member {LocalMemberId:x}, name {Name}, client URLs {ClientUrls}, cluster {ClusterId:x}",
            status.Current.MemberId, options.Name, options.ClientUrls, status.Current.ClusterId);
        return true;
    }
}
