using EtcdNet.Benchmarks;
using EtcdNet.Benchmarks.Costs;
using EtcdNet.Benchmarks.Kubernetes;
using EtcdNet.Benchmarks.Large;
using EtcdNet.Benchmarks.Libraries;
using EtcdNet.Benchmarks.Limits;
using EtcdNet.Benchmarks.Profiles;
using EtcdNet.Benchmarks.Raft;
using EtcdNet.Benchmarks.Regression;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Benchmarks.Wide;
using EtcdNet.Benchmarks.Wide.Programs;
using EtcdNet.Benchmarks.Wide.Servers;

switch (args is [var word, ..] ? word : "rows")
{
    case "rows":
        return await RowsComparison.RunAsync(args is [_, .. var rows] ? rows : []);
    case "wide" when args is [_, LibraryRows.FirstStartFlag, var member]:
        await LibraryRows.PrintFirstStartAsync(member == "embedded");
        return 0;
    case "wide":
        return await WideComparison.RunAsync(args[1..], [.. ServerRows.All, .. ProgramRows.All]);
    case "regression" when args is [_]:
        return await RegressionCheck.RunAsync();
    case "kubernetes":
        return await KubernetesComparison.RunAsync(args[1..]);
    case "client":
        return await ClientComparison.RunAsync(args[1..]);
    case "costs":
        return await CostProfile.RunAsync(args[1..]);
    case "start":
        await StartComparison.RunAsync();
        return 0;
    case "scale":
        await ScaleComparison.RunAsync(args[1..]);
        return 0;
    case "capacity":
        return await CapacityRun.RunAsync(args[1..]);
    case "large":
        return await LargeComparison.RunAsync(args[1..]);
    case "limits":
        await LimitsComparison.RunAsync(args[1..]);
        return 0;
    case "growth":
        await GrowthRun.RunAsync(args[1..]);
        return 0;
    case "rejoin":
        await RejoinRun.RunAsync(args[1..]);
        return 0;
    case "logins":
        await LoginStorm.RunAsync(args[1..]);
        return 0;
    case "failover":
        await FailoverComparison.RunAsync();
        return 0;
    case "arbiter":
        await ArbiterComparison.RunAsync(args[1..]);
        return 0;
    case "distance":
        await DistanceComparison.RunAsync(args[1..]);
        return 0;
    case "replicas":
        await ReplicaComparison.RunAsync(args[1..]);
        return 0;
    case "faults":
        return await FaultComparison.RunAsync(args[1..]);
    case "flood":
        await FloodRun.RunAsync();
        return 0;
    case "maintenance":
        await MaintenanceComparison.RunAsync(args[1..]);
        return 0;
    case "usage":
        await UsageRun.RunAsync(args[1..]);
        return 0;
    case "profile" when args is [_, var file]:
        await ProfileRun.RunAsync(file);
        return 0;
    case "raft":
        return RaftBenchmarks.Run();
    default:
        Console.Error.WriteLine(
            $"usage: [{RowsOptions.Usage} | costs [ROW...] | start | scale [KEYS [etcdnet]] | growth [OVERWRITES [KEYS]] | logins [SECONDS [etcd]] | maintenance [KEYS [etcdnet]] | " +
            "distance [MILLISECONDS [LEASES]] | failover | faults [--one-endpoint] [--early-redirect] [ROW...] | " +
            "arbiter [FAILURES [role|priority]] | " +
            "regression | capacity [MIB] | flood | usage [KEYS] | rejoin [MEGABYTES] | " +
            $"{KubernetesOptions.Usage} | {LargeComparison.Usage} | profile FILE | raft | " +
            "replicas [ROUNDS [ROW...]] | client [ROW...] | " + $"{WideOptions.Usage} | " +
            $"limits [all|{LimitsComparison.Words} [ROUNDS [etcdnet]]]]");
        return 2;
}
