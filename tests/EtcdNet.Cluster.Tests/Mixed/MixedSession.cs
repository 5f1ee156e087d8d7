using System.Globalization;
using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>Administrative operations on a mixed etcd and EtcdNet cluster under load.</summary>
internal sealed class MixedSession(FaultSession session, ServerTarget etcd, Random random)
{
    private const int MembersMax = 5;
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(90);

    private ProcessCluster Cluster => session.Cluster;

    /// <summary>Returns whether a member runs the server under test.</summary>
    public bool IsOurs(ClusterMember member) => member.Server.Target != etcd;

    /// <summary>Picks a random operation and the kind of member that it applies to.</summary>
    public (string Name, Func<LoadProgress, Task> Run) Next()
    {
        bool ours = random.Next(2) == 0;
        string kind = ours ? "EtcdNet" : "etcd";
        // Always keep at least one member of each kind.
        bool isFull = Cluster.Members.Count >= MembersMax;
        bool canShrink = Cluster.Members.Count > 3 && Cluster.Members.Count(member => IsOurs(member) == ours) > 1;
        return random.Next(5) switch
        {
            0 when !isFull => ($"{kind} joins as a learner", progress => JoinAsync(ours, isLearner: true, progress)),
            1 when !isFull => ($"{kind} joins as a voter", progress => JoinAsync(ours, isLearner: false, progress)),
            0 or 1 when canShrink => ($"{kind} is removed", progress => RemoveAsync(ours, progress)),
            2 => ($"{kind} is killed", progress => RestartAsync(ours, static server => server.KillAsync(), progress)),
            3 => ($"{kind} is restarted", progress => RestartAsync(ours, static server => server.TerminateAsync(), progress)),
            _ => ($"{kind} leads", progress => LeadAsync(ours, progress)),
        };
    }

    /// <summary>Transfers leadership to a member of the given kind.</summary>
    public async Task LeadAsync(bool ours, LoadProgress progress)
    {
        await Cluster.LeadAsync(Any(ours));
        await progress.MoreWritesAsync(50);
    }

    /// <summary>Stops a member of the given kind, waits for more writes and restarts it.</summary>
    public async Task RestartAsync(bool ours, Func<ServerProcess, Task> end, LoadProgress progress)
    {
        ClusterMember member = Any(ours);
        await end(member.Server);
        await progress.MoreWritesAsync(50);
        await member.Server.StartAsync();
    }

    /// <summary>Adds and starts a member of the given kind.</summary>
    public async Task JoinAsync(bool ours, bool isLearner, LoadProgress progress)
    {
        var place = ServerPlace.OnLoopback(string.Create(CultureInfo.InvariantCulture, $"m{Cluster.Members.Max(static member => member.Number) + 1}"));
        await Members.AddAsync(Cluster, place.PeerUrl, isLearner);
        string all = string.Join(',', Cluster.Members.Select(static member => $"{member}={member.Server.PeerUrl}").Append($"{place.Name}={place.PeerUrl}"));
        ClusterMember added = Cluster.Join(place, all, ours ? ServerTarget.UnderTest : etcd);
        added.Server.Launch();
        await added.Server.WaitUntilReadyAsync();
        if (isLearner)
            await Members.PromoteAsync(Cluster, (await added.StatusAsync())!.Header.MemberId);
        await Deadline.UntilAsync(added.ServesAsync, _limit);
        UseAll();
        await progress.MoreWritesAsync(50);
    }

    /// <summary>Removes a member of the given kind and waits for its process to exit.</summary>
    public async Task RemoveAsync(bool ours, LoadProgress progress)
    {
        ClusterMember member = Any(ours);
        ulong id = (await member.StatusAsync())!.Header.MemberId;
        session.Endpoints.Set(Cluster.Members.Where(other => other != member).Select(static other => other.Server.ClientUrl));
        await Members.RemoveAsync(Cluster, id);
        await Deadline.UntilAsync(() => Task.FromResult(!member.Server.IsRunning), _limit);
        await Cluster.DropAsync(member);
        await progress.MoreWritesAsync(50);
    }

    private void UseAll() => session.Endpoints.Set(Cluster.Members.Select(static member => member.Server.ClientUrl));

    private ClusterMember Any(bool ours)
    {
        ClusterMember[] fitting = [.. Cluster.Members.Where(member => IsOurs(member) == ours)];
        return fitting[random.Next(fitting.Length)];
    }
}
