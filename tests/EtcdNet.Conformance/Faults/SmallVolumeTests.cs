using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>
/// Tests small volumes. Most of the space must be usable for data, and writes must be rejected in time at any
/// concurrency. etcd's NOSPACE recovery procedure (delete, compact, defragment, disarm) must also work for a full disk.
/// </summary>
public sealed class SmallVolumeTests
{
    private const string NoSpace = "etcdserver: mvcc: database space exceeded";
    private const int Writers = 8;
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private static readonly ByteString _value = ByteString.CopyFrom(new byte[1_000_000]);

    [Theory]
    [InlineData(100, 1, 40)] // Eight concurrent writes would take a fifth of this volume.
    [InlineData(180, Writers, 110)]
    [InlineData(300, Writers, 220)]
    [InlineData(1024, Writers, 750)]
    public async Task It_takes_writes_until_it_is_nearly_full_and_recovers(int mebibytes, int writers, int valuesMin)
    {
        await using var disk = await SmallDisk.MountAsync($"size={mebibytes}m");
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, disk.DataDirectory);
        using var client = new EtcdClient(server.ClientUrl);
        var count = await FillAsync(client, "a", writers);
        Assert.InRange(count, valuesMin, mebibytes);
        await Deadline.UntilAsync(() => Task.FromResult(server.Log.Contains("Alarm NOSPACE is raised", StringComparison.Ordinal)), _limit);
        Assert.Matches($"database space exceeded: {disk.DataDirectory} has [0-9]+ bytes free and needs [0-9]+", server.Log);
        Assert.Contains(disk.DataDirectory + " has room for about", server.Log, StringComparison.Ordinal);

        // Live data precedes the deleted data, so it must be moved before any space is freed.
        var deleted = (await client.DeleteAsync(new DeleteRangeRequest { Key = Key("a", count / 4), RangeEnd = Key("b", 0) })).Answer;
        await EmptyAsync(client, deleted.Header.Revision);
        // Write only as much as the volume is guaranteed to hold.
        var again = Math.Min(valuesMin - (count - deleted.Deleted), Math.Min(40, deleted.Deleted * 8 / 10));
        Assert.InRange(again, 20, 40);
        for (var i = 0; i < again; i++)
            Assert.Equal(GrpcStatus.OK, (await PutAsync(client, "b", i)).Status);
        Assert.Equal(count - deleted.Deleted, await CountAsync(client, "a"));
        Assert.Equal(0, await server.TerminateAsync());
        await server.StartAsync();
        Assert.Equal(count - deleted.Deleted, await CountAsync(client, "a"));
    }

    [Fact]
    public async Task One_that_is_too_small_is_refused_at_the_start()
    {
        await using var disk = await SmallDisk.MountAsync("size=40m");
        var server = ServerProcess.Create(ServerTarget.EtcdNet, ServerPlace.OnLoopback("default"), disk.DataDirectory);
        var result = await Command.RunAsync(server.Target.Binary, server.Arguments);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains($"{disk.DataDirectory} has {40 << 20} bytes free, but a new member needs {64 << 20}", result.Output + result.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(disk.DataDirectory));
    }

    [Fact]
    public async Task A_directory_may_move_to_a_volume_of_another_size_and_back()
    {
        await using var small = await SmallDisk.MountAsync("size=200m");
        await using var middle = await SmallDisk.MountAsync("size=700m");
        using var large = new TempDirectory();
        string? last = null;
        var written = 0;
        foreach (var place in new[] { small.DataDirectory, large.At("data"), middle.DataDirectory, small.DataDirectory })
        {
            if (last is not null)
            {
                Assert.Equal(0, (await Command.RunAsync("rm", ["-rf", place])).ExitCode);
                Assert.Equal(0, (await Command.RunAsync("cp", ["-r", last, place])).ExitCode);
            }

            last = place;
            await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, place);
            using var client = new EtcdClient(server.ClientUrl);
            Assert.Equal(written, await CountAsync(client, "a"));
            for (var i = 0; i < 12; i++)
                Assert.Equal(GrpcStatus.OK, (await PutAsync(client, "a", written++)).Status);
            Assert.Equal(0, await server.TerminateAsync());
        }
    }

    [Fact]
    public async Task A_store_with_larger_files_than_its_reserve_gets_out_of_a_full_disk()
    {
        const int kept = 60;
        using var large = new TempDirectory();
        await using (var first = await ServerProcess.StartAsync(ServerTarget.EtcdNet, large.At("data")))
        {
            using var filling = new EtcdClient(first.ClientUrl);
            for (var i = 0; i < kept; i++)
                Assert.Equal(GrpcStatus.OK, (await PutAsync(filling, "a", i)).Status);
            Assert.Equal(0, await first.TerminateAsync());
        }

        await using var disk = await SmallDisk.MountAsync("size=400m");
        Assert.Equal(0, (await Command.RunAsync("cp", ["-r", large.At("data"), disk.DataDirectory])).ExitCode);
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, disk.DataDirectory);
        using var client = new EtcdClient(server.ClientUrl);
        Assert.InRange(await FillAsync(client, "b"), 20, 400);
        // The first file is entirely live, and is larger than one move may copy.
        var deleted = (await client.DeleteAsync(new DeleteRangeRequest { Key = Key("b", 0), RangeEnd = Key("c", 0) })).Answer;
        await EmptyAsync(client, deleted.Header.Revision);
        for (var i = 0; i < 20; i++)
            Assert.Equal(GrpcStatus.OK, (await PutAsync(client, "c", i)).Status);
        Assert.Equal(0, await server.TerminateAsync());
        await server.StartAsync();
        Assert.Equal(kept, await CountAsync(client, "a"));
    }

    [Fact]
    public async Task When_others_take_the_room_for_the_next_log_file_deletes_still_go_through_and_starts_succeed()
    {
        const int left = 14 << 20; // A WAL segment is 16 MiB.
        await using var disk = await SmallDisk.MountAsync("size=1024m");
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, disk.DataDirectory);
        using var client = new EtcdClient(server.ClientUrl);
        Assert.Equal(GrpcStatus.OK, (await PutAsync(client, "a", 0)).Status);
        disk.FillWithBytes(left);
        // A long key in a delete grows the WAL as much as a long value, but does not grow the store.
        var delete = new DeleteRangeRequest { Key = _value };
        for (var i = 0; i < 12; i++)
        {
            if (i == 9)
            {
                await server.KillAsync();
                await server.StartAsync();
            }

            Assert.Equal(GrpcStatus.OK, (await client.DeleteAsync(delete)).Status);
        }

        Assert.Equal(1, await CountAsync(client, "a"));
        disk.Free();
        Assert.Equal(0, await server.TerminateAsync());
    }

    [Fact]
    public async Task A_member_with_a_small_disk_raises_the_alarm_when_others_are_written_to()
    {
        await using var disk = await SmallDisk.MountAsync("size=100m");
        await using var members = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Configure = member => member.DataDirectory = member.Number == 2 ? disk.DataDirectory : member.DataDirectory,
        });
        using var other = new EtcdClient(members[0].ClientUrl);
        using var small = new EtcdClient(members[2].ClientUrl);
        Assert.InRange(await FillAsync(other, "a"), 30, 100);
        var alarm = Assert.Single((await AlarmAsync(other, new AlarmRequest())).Alarms);
        Assert.Equal((await small.StatusAsync()).Answer.Header.MemberId, alarm.MemberID);

        var deleted = (await other.DeleteAsync(new DeleteRangeRequest { Key = Key("a", 0), RangeEnd = Key("b", 0) })).Answer;
        Assert.Equal(GrpcStatus.OK, (await other.CompactAsync(new CompactionRequest { Revision = deleted.Header.Revision, Physical = true })).Status);
        await EmptyAsync(small, deleted.Header.Revision);
        Assert.Equal(GrpcStatus.OK, (await PutAsync(other, "b", 1)).Status);
        Assert.All(members, static member => Assert.True(member.IsRunning));
    }

    // Writes concurrently until the volume is full, and returns the number of acknowledged values.
    private static async Task<long> FillAsync(EtcdClient client, string name, int writers = Writers)
    {
        var next = -1;
        var acknowledged = await Task.WhenAll(Enumerable.Range(0, writers).Select(async _ =>
        {
            for (var taken = 0; ; taken++)
            {
                var reply = await PutAsync(client, name, Interlocked.Increment(ref next));
                if (reply.Status == GrpcStatus.OK)
                    continue;
                Assert.Equal((GrpcStatus.ResourceExhausted, NoSpace), (reply.Status, reply.Message));
                return taken;
            }
        }));
        Assert.Equal(acknowledged.Sum(), await CountAsync(client, name));
        return acknowledged.Sum();
    }

    private static async Task EmptyAsync(EtcdClient client, long revision)
    {
        var compacted = await client.CompactAsync(new CompactionRequest { Revision = revision });
        Assert.True(compacted.Status == GrpcStatus.OK || compacted.Message.Contains("has been compacted", StringComparison.Ordinal), compacted.Message);
        Assert.Equal((GrpcStatus.OK, ""), await DefragmentAsync(client));
        foreach (var alarm in (await AlarmAsync(client, new AlarmRequest())).Alarms)
            await AlarmAsync(client, new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm });
    }

    private static async Task<(GrpcStatus Status, string Message)> DefragmentAsync(EtcdClient client)
    {
        var reply = await client.Grpc.CallAsync<DefragmentResponse>("/etcdserverpb.Maintenance/Defragment", new DefragmentRequest());
        return (reply.Status, reply.Message);
    }

    private static async Task<AlarmResponse> AlarmAsync(EtcdClient client, AlarmRequest request) =>
        (await client.Grpc.CallAsync<AlarmResponse>("/etcdserverpb.Maintenance/Alarm", request)).Answer;

    private static async Task<long> CountAsync(EtcdClient client, string name) =>
        (await client.RangeAsync(new RangeRequest { Key = Key(name, 0), RangeEnd = ByteString.CopyFromUtf8(name + "0"), CountOnly = true })).Answer.Count;

    // On a busy machine a checkpoint may take longer than a write waits for its space. The client then retries.
    private static async Task<GrpcReply<PutResponse>> PutAsync(EtcdClient client, string name, int number)
    {
        var request = new PutRequest { Key = Key(name, number), Value = _value };
        var reply = await client.PutAsync(request);
        for (var retries = 0; retries < 10 && reply.Message == "etcdserver: too many requests"; retries++)
            reply = await client.PutAsync(request);
        return reply;
    }

    private static ByteString Key(string name, long number) => ByteString.CopyFromUtf8($"{name}/{number:D5}");
}
