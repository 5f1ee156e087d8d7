using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests that a WAL sync blocks only the WAL writer.</summary>
public sealed class BlockedSyncTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task A_client_hears_of_its_deadline_while_the_disk_stands_still_under_its_write()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        using var disk = new HeldDisk(world, 1);
        Assert.Equal(EtcdError.DeadlineExceeded.Message, (await disk.HoldAWriteAsync())?.Message);
    }

    [Fact]
    public async Task No_thread_of_the_pool_waits_for_the_disk()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int syncs = 0, byPool = 0;
        world.DiskOf(world.NumberOf(leader)).BeforeChange = (operation, path) =>
        {
            if (!IsLogSync(operation, path))
                return;
            Interlocked.Increment(ref syncs);
            if (Thread.CurrentThread.IsThreadPoolThread)
                Interlocked.Increment(ref byPool);
        };
        for (int i = 0; i < 500; i++)
            await ClusterWorld.PutAsync(leader, "k", "v");

        Assert.InRange(syncs, 1, int.MaxValue);
        Assert.Equal(0, byPool);
    }

    [Fact]
    public async Task The_loop_goes_on_while_the_disk_stands_still_under_a_write()
    {
        await using var world = new ClusterWorld(3) { HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        using (var disk = new HeldDisk(world, world.NumberOf(leader)))
        {
            await disk.HoldAWriteAsync();
            // The leader has detected the stalled disk and transferred leadership.
            await world.UntilAsync(() => leader.Status.Current is { IsLeader: false, Leader: not 0 }, "another leader");
        }
        await world.AgreeAsync();
    }

    private static bool IsLogSync(string operation, string path) => operation == "fdatasync" && path.Contains("/wal/", StringComparison.Ordinal);

    /// <summary>Stalls a member's disk from the first write that uses it until disposal.</summary>
    private sealed class HeldDisk : IDisposable
    {
        private static readonly PutRequest _put = new() { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8("v") };
        private readonly ManualResetEventSlim _released = new();
        private readonly RunningMember _member;
        private volatile bool _isHeld;

        public HeldDisk(ClusterWorld world, int number)
        {
            _member = world[number];
            world.DiskOf(number).BeforeChange = (operation, path) =>
            {
                if (!IsLogSync(operation, path))
                    return;
                _isHeld = true;
                _released.Wait(_limit);
            };
        }

        /// <summary>Writes until a write stalls on the disk, and returns the error that its client received.</summary>
        public async Task<EtcdException?> HoldAWriteAsync()
        {
            EtcdException? error = null;
            while (!_isHeld)
            {
                error = null;
                try
                {
                    using var expiry = new CancellationTokenSource(TimeSpan.FromMilliseconds(200));
                    var call = new CallContext { Expiry = expiry.Token };
                    await _member.Services.Kv.PutAsync(_put, call).AsTask().WaitAsync(_limit);
                }
                catch (EtcdException late)
                {
                    error = late;
                }
            }
            return error;
        }

        public void Dispose() => _released.Set();
    }
}
