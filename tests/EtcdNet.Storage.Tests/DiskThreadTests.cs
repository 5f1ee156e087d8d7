using System.Collections.Concurrent;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>
/// Tests that background disk I/O stays off the thread pool, because disks can stall. The pool serves heartbeats and
/// clients, may have only two threads, and takes seconds to replace blocked ones.
/// </summary>
public sealed class DiskThreadTests
{
    [Fact]
    public void What_is_done_in_the_background_takes_no_thread_of_the_pool()
    {
        var disk = new SimDisk();
        var seen = new ConcurrentDictionary<(string Work, bool IsOnPool), bool>();
        int own = Environment.CurrentManagedThreadId;
        disk.FailsWriteOut = _ =>
        {
            Note("write out");
            return null;
        };
        disk.BeforeChange = (operation, path) =>
        {
            if (path.Contains("/wal/", StringComparison.Ordinal) && operation is "fallocate" or "unlink")
                Note(operation);
        };
        using (var member = new ToyMember(disk, "/data", ToyMember.SimOptions with { Wal = new WalOptions { SegmentBytes = 1 << 20 } }))
        {
            for (int round = 0; round < 3; round++)
            {
                for (int i = 0; i < 50; i++)
                    member.Write(new Random(1), 1, 100_000);
                member.Checkpoint().Wait();
                member.Store.Wal.ReleaseBefore(member.Store.Checkpointer.LowestNeededIndex);
            }
        }

        Assert.Equal([("fallocate", false), ("unlink", false), ("write out", false)], seen.Keys.Order());

        void Note(string work)
        {
            if (Environment.CurrentManagedThreadId != own)
                seen[(work, Thread.CurrentThread.IsThreadPoolThread)] = true;
        }
    }
}
