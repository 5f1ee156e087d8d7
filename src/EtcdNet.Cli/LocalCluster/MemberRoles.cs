using System.Net.Sockets;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>Finds the Raft role of local members from their metrics, which need no credentials.</summary>
internal sealed class MemberRoles : IDisposable
{
    /// <summary>The role of the leader.</summary>
    public const string Leader = "leader";

    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(2) };

    /// <summary>Returns "leader", "follower", "replica", "no leader" or "not responding".</summary>
    public async Task<string> OfAsync(LocalMember member)
    {
        try
        {
            string metrics = await _http.GetStringAsync(new Uri($"{member.ClientUrl}/metrics")).ConfigureAwait(false);
            if (metrics.Contains("\netcd_server_is_leader 1", StringComparison.Ordinal))
                return Leader;
            if (!metrics.Contains("\netcd_server_has_leader 1", StringComparison.Ordinal))
                return "no leader";
            return member.IsReplica ? "replica" : "follower";
        }
        catch (Exception error)
            when (error is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            return "not responding";
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();
}
