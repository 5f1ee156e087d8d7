using System.Collections.Concurrent;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Compaction;

/// <summary>Tests when collected space is returned to the file system.</summary>
public sealed class SpaceReleaseTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    // The only checkpoints are the ones that release space.
    private static readonly MemberOptions s_options = MemberYard.Options with { CheckpointAfterBytes = 1L << 40, CollectDeadBytesMin = 1 << 20 };

    [Fact]
    public async Task Spare_segments_are_given_up_before_writes_are_refused()
    {
        var disk = new SimDisk();
        await using RunningMember member = RunningMember.Open(
            MemberYard.Options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[50_000]) };
        bool HasSpare() => disk.Files().Any(static path => path.EndsWith(".log.tmp", StringComparison.Ordinal));
        for (int i = 0; i < 2000 && !HasSpare(); i++)
            await member.Services.Kv.PutAsync(put, new CallContext());
        Assert.True(HasSpare());

        long reserve = StorageSizing.Reserves(MemberYard.Options)[0].Bytes;
        disk.FreeIn = _ => HasSpare() ? reserve * 5 / 4 : reserve * 2;
        await Deadline.UntilAsync(() => !HasSpare(), "the spare to be deleted");
        await member.Services.Kv.PutAsync(put, new CallContext());
        Assert.Empty((await member.Services.Maintenance.AlarmAsync(new AlarmRequest(), new CallContext())).Alarms);
    }

    [Fact]
    public async Task A_disk_that_fills_up_gets_it_back_before_writes_are_refused()
    {
        var disk = new SimDisk();
        await using RunningMember member = RunningMember.Open(s_options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        disk.Free = StorageSizing.Reserves(s_options)[0].Bytes * 5 / 4;
        var changes = new ConcurrentQueue<(string Operation, string Path)>();
        disk.BeforeChange = (operation, path) => changes.Enqueue((operation, path));
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        for (int i = 0; i < 60; i++)
            await member.Services.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[300_000]) }, new CallContext());
        string first = Assert.Single(MemberYard.StoreFiles(disk), static path => path.EndsWith("log.00000000", StringComparison.Ordinal));
        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = member.Machine.Store.CurrentRevision, Physical = true }, new CallContext());
        await Deadline.UntilAsync(() => !disk.FileExists(first), "the first file to be removed");
        // The file is deleted at once. Gradual truncation would delay the writes that wait for space.
        Assert.Contains(("unlink", first), changes);
        Assert.DoesNotContain(("ftruncate", first), changes);
        Assert.Empty((await member.Services.Maintenance.AlarmAsync(new AlarmRequest(), new CallContext())).Alarms);
    }
}
