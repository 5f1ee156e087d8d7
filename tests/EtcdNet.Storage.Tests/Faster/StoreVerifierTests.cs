using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;

namespace EtcdNet.Storage.Tests.Faster;

public sealed class StoreVerifierTests
{
    private static readonly FasterOptions s_small = new() { PageBits = 21, MemoryBits = 23, SegmentBits = 22 };

    /// <summary>
    /// Allocating a large array per checkpoint would trigger full GCs, which can pause all threads for 100 ms.
    /// </summary>
    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void Reading_back_takes_no_large_memory(DiskKind kind)
    {
        using var temp = new TempDirectory();
        using FasterBackend backend = FasterBackend.Create(kind.Create(), temp.Sub("store"), s_small);
        StoreVerifier verifier = backend.TakeVerifier();
        long allocated = 0;
        for (int checkpoint = 0; checkpoint < 3; checkpoint++)
        {
            for (int i = 1; i <= 10_000; i++)
                backend.Put(new Revision((checkpoint * 10_000) + i, 0), false, new byte[300]);
            long tail = backend.TailAddress;
            backend.FlushUntil(tail);
            // Each checkpoint runs on a new thread.
            var thread = new Thread(() =>
            {
                long before = GC.GetAllocatedBytesForCurrentThread();
                verifier.Extend(backend.BeginAddress, tail);
                allocated += GC.GetAllocatedBytesForCurrentThread() - before;
            });
            thread.Start();
            thread.Join();
        }

        Assert.InRange(allocated, 0, 100_000);
    }

    /// <summary>Startup reads the same bytes in different chunks and must compute the same checksums.</summary>
    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public async Task Records_of_all_sizes_are_summed_up_alike_in_any_pieces(DiskKind kind)
    {
        using var temp = new TempDirectory();
        var disk = kind.Create();
        var checkpoints = new CheckpointStore(disk, temp.Sub("checkpoint"), temp.Sub("store"));
        (ulong generation, string directory) = checkpoints.NewGeneration();
        var random = new Random(3);
        int main = 1;
        using (FasterBackend backend = FasterBackend.Create(disk, directory, s_small))
        using (var checkpointer = new Checkpointer(checkpoints, backend, generation))
        {
            for (int checkpoint = 0; checkpoint < 10; checkpoint++)
            {
                for (int i = random.Next(1, 60); i > 0; i--)
                {
                    byte[] bytes = new byte[1 << random.Next(22)];
                    random.NextBytes(bytes);
                    backend.Put(new Revision(++main, 0), false, bytes);
                }

                await checkpointer.Begin(FasterBackendTests.Image(main, main - 1, 0));
            }
        }

        using FasterBackend recovered = FasterBackend.Recover(disk, new CheckpointStore(disk, temp.Sub("checkpoint"), temp.Sub("store")).Candidates[0], s_small);
        Assert.Equal(main - 1, FasterBackendTests.CountAndSum(recovered).Count);
    }
}
