using EtcdNet.Raft;
using EtcdNet.Server.Consensus.Snapshots;
using EtcdNet.Server.Persistence;
using EtcdNet.Server.Tests.Damage;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Server.Tests.Snapshots;

/// <summary>Tests discarding a received snapshot that Raft rejects.</summary>
public sealed class ReceivedStateTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Its_files_are_not_deleted_on_the_thread_that_gives_it_up()
    {
        var disk = new SimDisk();
        await using (RunningMember member = RunningMember.Open(MemberYard.Options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None))
            await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        using MemberStorage storage = MemberStorage.Open(MemberYard.Options, disk, TimeProvider.System, Logger.None, null);
        using IOutgoingSnapshot sent = storage.Capture(storage.Configuration)!;
        using var stream = new MemoryStream();
        sent.WriteTo(stream);
        stream.Position = 0;
        IReceivedState received = storage.Receive(new Snapshot(sent.Metadata, default), stream);

        int loop = Environment.CurrentManagedThreadId;
        var deletedBy = new List<int>();
        disk.BeforeChange = (operation, _) => deletedBy.AddRange(operation == "rmdir" ? [Environment.CurrentManagedThreadId] : []);
        received.Abandon();
        // Spin instead of awaiting, which would free this thread to run the deletion.
        Assert.True(SpinWait.SpinUntil(() => disk.List("/data/member/store").Count == 1, s_limit));
        Assert.NotEqual(loop, Assert.Single(deletedBy));
    }
}
