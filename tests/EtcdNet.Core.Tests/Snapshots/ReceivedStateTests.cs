using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Snapshots;

/// <summary>Tests discarding a received snapshot that Raft rejects or whose store is corrupt.</summary>
public sealed class ReceivedStateTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Its_files_are_not_deleted_on_the_thread_that_gives_it_up()
    {
        SimDisk disk = await NewMemberAsync();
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

    [Fact]
    public async Task Corruption_in_the_new_store_fails_only_that_attempt()
    {
        SimDisk disk = await NewMemberAsync();
        using MemberStorage storage =
            MemberStorage.Open(MemberYard.Options, disk, TimeProvider.System, Logger.None, null);
        using MemberStorage sender =
            MemberStorage.Open(MemberYard.Options, await NewMemberAsync(), TimeProvider.System, Logger.None, null);
        // The new store is read back during the transfer once 16 MiB of it are written.
        ByteString value = ByteString.CopyFrom(new byte[1_000_000]);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = value };
        // The two members held separate elections, and a snapshot never comes from an earlier term.
        var term = Math.Max(sender.Machine.ConsistentTerm, storage.Machine.ConsistentTerm) + 1;
        for (int i = 0; i < 28; i++)
            sender.Machine.Apply(sender.Machine.ConsistentIndex + 1, term, new InternalRaftRequest { Put = put });
        using IOutgoingSnapshot sent = sender.Capture(sender.Configuration)!;
        using var stream = new MemoryStream(30_000_000);
        sent.WriteTo(stream);
        var message = new Snapshot(sent.Metadata, default);
        string running = storage.Backend.Directory;
        disk.BeforeRead = (path, offset) =>
        {
            if (offset == 0 && Path.GetFileName(path) == "log.00000000" && Path.GetDirectoryName(path) != running)
                disk.Corrupt(path, static bytes => bytes[5000] = 1);
        };

        stream.Position = 0;
        InvalidDataException error = Assert.Throws<InvalidDataException>(() => storage.Receive(message, stream));

        Assert.IsType<StoreCorruptedException>(error.InnerException);
        Assert.Single(disk.List("/data/member/store"));
        Assert.Null(disk.StoppedBy);
        Assert.Null(storage.Backend.Corruption);

        disk.BeforeRead = null;
        stream.Position = 0;
        IReceivedState received = storage.Receive(message, stream);
        received.MakeDurable();
        received.Install();
        Assert.NotEqual(running, storage.Backend.Directory);
    }

    private static async Task<SimDisk> NewMemberAsync()
    {
        var disk = new SimDisk();
        await using RunningMember member = RunningMember.Open(
            MemberYard.Options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        return disk;
    }
}
