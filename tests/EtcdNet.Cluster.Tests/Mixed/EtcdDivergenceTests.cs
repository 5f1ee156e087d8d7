using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>Sends etcd the requests that it may apply differently. The first member always runs etcd.</summary>
public sealed class EtcdDivergenceTests
{
    private const string Agrees = "has the same keys as this member";
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("key");
    private static readonly RequestOp s_put = new() { RequestPut = new PutRequest { Key = s_key } };

    [Fact]
    public async Task A_member_that_was_down_is_compared_when_it_returns()
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.Oracle);
        (ClusterMember receiver, ClusterMember away) = (cluster.Members[0], cluster.Members[1]);
        ClusterMember ours = cluster.Members[2];
        await cluster.LeadAsync(receiver);
        await PutAndCompactAsync(receiver);
        await away.Server.TerminateAsync();

        // Only the etcd member that has the client evaluates the range, and so rejects the transaction.
        int before = Agreements(ours);
        var read = new RequestOp { RequestRange = new RangeRequest { Key = s_key, Revision = 1 } };
        var reply = await receiver.TryCallAsync<TxnResponse>("KV/Txn", new TxnRequest { Success = { s_put, read } });
        Assert.Equal(GrpcStatus.OutOfRange, reply.Status);
        await UntilAsync(() => Agreements(ours) > before);
        await ours.Server.TerminateAsync();
        await ours.StartAsync();
        await UntilAsync(() => Agreements(ours) > before + 1);
        Assert.Empty(await CorruptAsync(ours));

        await away.LaunchAsync();
        await AssertAlarmAsync(cluster, away, "entries from before this member's start");
    }

    [Fact]
    public async Task A_member_that_replays_an_old_entry_stops_only_itself()
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.Oracle);
        (ClusterMember etcd, ClusterMember ours) = (cluster.Members[0], cluster.Members[2]);
        await ours.Server.TerminateAsync();
        await NoSpaceAsync(etcd, AlarmRequest.Types.AlarmAction.Activate);
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { s_put } } };
        await etcd.CallAsync<TxnResponse>("KV/Txn", new TxnRequest { Success = { nested } });
        await NoSpaceAsync(etcd, AlarmRequest.Types.AlarmAction.Deactivate);

        // At the first start, the second member of the majority responds only after the first has been compared.
        await cluster.Members[1].Server.TerminateAsync();
        for (int start = 0; start < 2; start++)
        {
            await ours.LaunchAsync();
            if (start == 0)
            {
                await UntilAsync(() => ours.Log.Contains("compared with etcd member", StringComparison.Ordinal));
                await cluster.Members[1].LaunchAsync();
            }
            await UntilAsync(() => ours.Server.LogSinceStart.Contains("member has diverged", StringComparison.Ordinal));
            Assert.False(await ours.ServesAsync());
            await ours.Server.TerminateAsync();
        }
        Assert.Empty(await CorruptAsync(etcd));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task Entries_that_etcd_applies_alike_raise_no_alarm(long compaction)
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.EtcdNet);
        (ClusterMember etcd, ClusterMember ours) = (cluster.Members[0], cluster.Members[2]);
        var read = new RequestOp { RequestRange = new RangeRequest { Key = s_key, Revision = 1_000_000_000 } };
        var rejected = new TxnRequest { Success = { s_put, read } };
        await etcd.CallAsync<PutResponse>("KV/Put", s_put.RequestPut);
        await etcd.CallAsync<PutResponse>("KV/Put", s_put.RequestPut);
        // etcd returns stored hashes for revision 0 and for the current one after a compaction at that revision.
        await etcd.CallAsync<CompactionResponse>(
            "KV/Compact", new CompactionRequest { Revision = compaction, Physical = true });
        await CompareAsync(static () => Task.CompletedTask);
        for (int round = 0; round < 3; round++)
            await CompareAsync(() => ours.CallAsync<PutResponse>("KV/Put", s_put.RequestPut));
        Assert.Empty(await CorruptAsync(ours));

        async Task CompareAsync(Func<Task> meanwhile)
        {
            int before = Agreements(ours);
            Assert.Equal(GrpcStatus.OutOfRange, (await etcd.TryCallAsync<TxnResponse>("KV/Txn", rejected)).Status);
            await Deadline.UntilAsync(
                async () =>
                {
                    await meanwhile();
                    return Agreements(ours) > before;
                },
                ProcessCluster.Limit);
        }
    }

    [Fact]
    public async Task Two_names_that_are_not_UTF8_raise_the_alarm_and_one_does_not()
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.EtcdNet);
        (ClusterMember etcd, ClusterMember ours) = (cluster.Members[0], cluster.Members[2]);
        await AddRolesAsync("fc fc");
        int before = Agreements(ours);
        await etcd.CallAsync<PutResponse>("KV/Put", s_put.RequestPut);
        await UntilAsync(() => Agreements(ours) > before);
        Assert.Empty(await CorruptAsync(ours));

        await AddRolesAsync("f6");
        await AssertAlarmAsync(cluster, etcd, "two user or role names");

        Task AddRolesAsync(string bytes) => Command.RunAsync(
            "/bin/bash",
            [
                "-c", $"for b in {bytes}; do \"$0\" --endpoints \"$1\" role add \"$(printf \"m\\x$b\")\"; done",
                ServerTarget.Oracle.Tool("etcdctl"), etcd.Server.Endpoint,
            ]);
    }

    [Fact]
    public async Task A_delete_without_permission_during_NOSPACE_raises_the_alarm()
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.EtcdNet);
        ClusterMember etcd = cluster.Members[0];
        await etcd.CallAsync<PutResponse>("KV/Put", s_put.RequestPut);
        await cluster.EnableAuthenticationAsync();
        await NoSpaceAsync(etcd, AlarmRequest.Types.AlarmAction.Activate);
        using var anonymous = new Testing.Clients.EtcdClient(etcd.Server.ClientUrl);
        Assert.Equal(1, (await anonymous.DeleteAsync(new DeleteRangeRequest { Key = s_key })).Answer.Deleted);
        await AssertAlarmAsync(cluster, etcd, "a write without permission");
    }

    [Fact]
    public async Task A_role_added_without_permission_during_NOSPACE_is_prevented_or_raises_the_alarm()
    {
        await using ProcessCluster cluster = await StartAsync(ServerTarget.EtcdNet);
        (ClusterMember etcd, ClusterMember ours) = (cluster.Members[0], cluster.Members[2]);
        await EtcdctlAsync(etcd, "user", "add", "plain:secret");
        await cluster.EnableAuthenticationAsync();
        await NoSpaceAsync(etcd, AlarmRequest.Types.AlarmAction.Activate);
        await Deadline.UntilAsync(
            async () => (await ours.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest())).Alarms.Count > 0,
            ProcessCluster.Limit);

        CommandResult denied = await EtcdctlAsync(ours, "--user", "plain:secret", "role", "add", "mine");
        Assert.Contains("permission denied", denied.Error, StringComparison.Ordinal);
        Assert.Empty(await CorruptAsync(ours));

        // This would fail if the etcd member had applied the first request.
        CommandResult added = await EtcdctlAsync(etcd, "--user", "plain:secret", "role", "add", "mine");
        Assert.True(added.ExitCode == 0, added.Error);
        await AssertAlarmAsync(cluster, etcd, "a change of access without permission");

        static Task<CommandResult> EtcdctlAsync(ClusterMember member, params string[] arguments) => Command.RunAsync(
            ServerTarget.Oracle.Tool("etcdctl"), ["--endpoints", member.Server.Endpoint, .. arguments]);
    }

    [Fact]
    public async Task The_end_of_a_lease_with_older_keys_raises_the_alarm()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Target = ServerTarget.Oracle });
        ClusterMember etcd = cluster.Members[0];
        const long Lease = 0x0102030405060700;
        await etcd.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = Lease, TTL = 3600 });
        await etcd.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = s_key, Lease = Lease });
        foreach (ClusterMember member in cluster.Members)
            await member.ServesAsync();
        await Task.WhenAll(cluster.Select(static server => server.TerminateAsync()));
        // Give the stored key the ID of a lease that does not exist.
        byte[] field = new Protocol.Mvccpb.KeyValue { Lease = Lease }.ToByteArray();
        foreach (ClusterMember member in cluster.Members)
        {
            string path = Path.Combine(member.DataDirectory, "member", "snap", "db");
            byte[] database = await File.ReadAllBytesAsync(path);
            for (int at; (at = database.AsSpan().IndexOf(field)) >= 0;)
                database[at + 1]++;
            await File.WriteAllBytesAsync(path, database);
            member.Target = member == etcd ? member.Target : ServerTarget.EtcdNet;
        }
        await cluster.StartAllAsync();
        await UntilAsync(() => Agreements(cluster.Members[2]) > 0);

        var grant = new LeaseGrantRequest { ID = Lease + 1, TTL = 60 };
        await etcd.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant);
        await etcd.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = Lease + 1 });
        await AssertAlarmAsync(cluster, etcd, "the end of a lease");
    }

    private static async Task<ProcessCluster> StartAsync(
        ServerTarget second, [System.Runtime.CompilerServices.CallerMemberName] string test = "")
    {
        ServerTarget.RequireEtcdNet();
        ProcessCluster cluster = await ProcessCluster.StartAsync(
            new(test: test) { Targets = [ServerTarget.Oracle, second, ServerTarget.EtcdNet] });
        await UntilAsync(() => Agreements(cluster.Members[2]) == cluster.Count(static one => !one.Target.IsEtcdNet));
        return cluster;
    }

    private static int Agreements(ClusterMember member) => member.Log.Split(Agrees).Length - 1;

    private static Task UntilAsync(Func<bool> condition) =>
        Deadline.UntilAsync(() => Task.FromResult(condition()), ProcessCluster.Limit);

    private static async Task PutAndCompactAsync(ClusterMember member)
    {
        await member.CallAsync<PutResponse>("KV/Put", s_put.RequestPut);
        long revision = (await member.CallAsync<PutResponse>("KV/Put", s_put.RequestPut)).Header.Revision;
        var compaction = new CompactionRequest { Revision = revision, Physical = true };
        await member.CallAsync<CompactionResponse>("KV/Compact", compaction);
    }

    private static Task<AlarmResponse> NoSpaceAsync(ClusterMember member, AlarmRequest.Types.AlarmAction action) =>
        member.CallAsync<AlarmResponse>(
            "Maintenance/Alarm", new AlarmRequest { Action = action, MemberID = 1, Alarm = AlarmType.Nospace });

    private static async Task<ulong[]> CorruptAsync(ClusterMember member) =>
    [
        .. (await member.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest { Alarm = AlarmType.Corrupt }))
            .Alarms.Select(static alarm => alarm.MemberID),
    ];

    private static async Task AssertAlarmAsync(ProcessCluster cluster, ClusterMember etcd, string cause)
    {
        ClusterMember ours = cluster.Members[2];
        await Deadline.UntilAsync(async () => (await CorruptAsync(ours)).Length > 0, ProcessCluster.Limit);
        ulong id = (await etcd.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest()))
            .Header.MemberId;
        Assert.Equal([id], await CorruptAsync(ours));
        await UntilAsync(() => cluster.Members.Any(
            member => member.Log.Contains($"has diverged after {cause}", StringComparison.Ordinal)));
    }
}
