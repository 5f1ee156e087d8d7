using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The commands that the doctor's tests send to the first member of a cluster.</summary>
internal static class DoctorSteps
{
    extension(ProcessCluster cluster)
    {
        /// <summary>A doctor that knows only m0.</summary>
        public DoctorClient Doctor => new("--endpoints", cluster.Places[0].Endpoint);

        /// <summary>Starts m0 as the only voter, and m1 as its replica.</summary>
        public async Task StartWithReplicaAsync()
        {
            (ClusterMember voter, ClusterMember replica) = (cluster.Members[0], cluster.Members[1]);
            string[] peers = voter.Place.InitialCluster.Split(',');
            voter.Place = voter.Place with { InitialCluster = peers[0] };
            replica.Place = replica.Place with { InitialCluster = $"{peers[0]},{peers[1]}" };
            replica.Flags.AddRange(["--initial-cluster-state=existing", "--etcdnet-role=replica"]);
            await voter.StartAsync();
            await cluster.EtcdctlAsync(
                $"member add m1 --learner --peer-urls {replica.Place.PeerUrl}", "already exists");
            await replica.StartAsync();
        }

        /// <summary>Repeats an etcdctl command at m0 until it succeeds, or its error shows that it did.</summary>
        public Task EtcdctlAsync(string arguments, string? done = null) => Deadline.UntilAsync(
            async () =>
            {
                CommandResult result = await Command.RunAsync(
                    EtcdCtlPrograms.Newer, [.. arguments.Split(' '), "--endpoints", cluster.Places[0].Endpoint]);
                return result.ExitCode == 0 || (done is not null && result.Error.Contains(done));
            },
            DoctorClient.Limit, arguments);
    }
}
