using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>A server that runs in the member's place, but must not.</summary>
/// <param name="Evidence">What was observed.</param>
/// <param name="IsSeparate">Whether it is outside the cluster, so that the cluster does not get its writes.</param>
/// <param name="HasOwnId">Whether it has the IDs of the member and its cluster.</param>
internal sealed record WrongServer(string Evidence, bool IsSeparate, bool HasOwnId);

/// <summary>Finds a server that was started with a wrong identity or version. It never probes the locks.</summary>
internal sealed class StartWatch(IMigrationCluster cluster, MigrationGoal goal)
{
    /// <summary>Returns the member's URLs at which it responds now, and which lead to no other host.</summary>
    public async Task<string[]> FindOwnUrlsAsync(ClusterReport report, MemberReport local, List<EtcdUrl> listeners)
    {
        IEnumerable<string> listening = listeners.Select(static url =>
            SettingsRules.IsWildcard(url.Address) ? $"{url.Scheme}://127.0.0.1:{url.Port}" : url.Text);
        // Several members may advertise the same load balancer.
        string[] shared = [.. report.Members.Where(m => m != local).SelectMany(static m => m.Member.ClientURLs)];
        string[] urls = [.. local.Member.ClientURLs.Except(shared).Union(listening)];
        Responder?[] found = await Task.WhenAll(urls.Select(cluster.IdentifyAsync)).ConfigureAwait(false);
        return [.. urls.Where((_, i) => found[i]?.MemberId == local.Member.ID)];
    }

    /// <summary>Asks only the member's own URLs, so the result does not depend on the operator's endpoints.</summary>
    public async Task<WrongServer?> FindAtOwnUrlsAsync(MigrationJournal journal)
    {
        Responder?[] found = await Task.WhenAll(journal.OwnUrls.Select(cluster.IdentifyAsync)).ConfigureAwait(false);
        return found.Zip(journal.OwnUrls, (responder, url) => Judge(responder, url, journal))
            .FirstOrDefault(static wrong => wrong is not null);
    }

    /// <summary>Also asks the cluster. The endpoints must have led to it before the program was started.</summary>
    public async Task<WrongServer?> FindAsync(MigrationJournal journal, string program)
    {
        if (await FindAtOwnUrlsAsync(journal).ConfigureAwait(false) is { } wrong)
            return wrong;
        ClusterReport report;
        try
        {
            report = await cluster.ObserveAsync().ConfigureAwait(false);
        }
        catch (RpcException)
        {
            return null;
        }
        return Judge(report, journal, program);
    }

    /// <summary>Returns what a report shows to be wrong with the started program; null if it shows nothing.</summary>
    public WrongServer? Judge(ClusterReport report, MigrationJournal journal, string program)
    {
        if (report.MemberListError is not null)
            return null;
        if (report.ClusterId != journal.ClusterId)
        {
            string evidence = $"--endpoints leads to cluster {report.ClusterId:x} instead of {journal.ClusterId:x}";
            return new WrongServer(evidence, IsSeparate: true, HasOwnId: false);
        }
        if (report.Members.FirstOrDefault(m => m.Member.ID == journal.MemberId) is not { Status: { } status } local)
            return null;
        if (report.Members.Count == 1)
            return Alone(local.Endpoint);
        if (local.IsEtcdNet() || program != MigrationGoal.Etcd || EtcdVersion.Minor(status.Version) is not { } release)
            return null;
        string? problem = MigrationPlan.WhyCannotJoin(release, MigrationPlan.ClusterVersionOf(report))
            ?? (goal.EtcdRelease is { } given && given != release ? $"--etcd-version is {given}" : null);
        return problem is null
            ? null
            : new WrongServer($"etcd {status.Version} was started, but {problem}", IsSeparate: false, HasOwnId: true);
    }

    private static WrongServer? Judge(Responder? found, string url, MigrationJournal journal)
    {
        if (found is null)
            return null;
        if (found.MemberId == journal.MemberId && (found.ClusterId == 0 || found.ClusterId == journal.ClusterId))
            return found.MemberCount == 1 ? Alone(url) : null;
        string ofCluster = found.ClusterId == 0 ? "" : $" of cluster {found.ClusterId:x}";
        return new WrongServer(
            $"the server at {url} is member {found.MemberId:x}{ofCluster}, not member {journal.MemberId:x} of cluster "
            + $"{journal.ClusterId:x}",
            IsSeparate: found.ClusterId != journal.ClusterId, HasOwnId: false);
    }

    // The IDs derive from flags, so the first member of a cluster that has grown gets them again in an empty directory.
    private static WrongServer Alone(string? url) =>
        new($"the server at {url} has the member's ID, but forms a cluster by itself", true, HasOwnId: true);
}
