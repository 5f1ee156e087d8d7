using EtcdNet.Benchmarks.Http2;
using EtcdNet.Conformance.Packages;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Budgets;

/// <summary>The native executable depends on names inside the runtime to keep the garbage collector's thread. Without them it works, at a cost that grows with the keys.</summary>
public sealed class CollectorThreadTests
{
    private const int KeyBytes = 4 << 10;
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task The_thread_of_background_collections_waits_for_the_next_one_without_a_time_out()
    {
        if (!PackageScript.CanPack)
            return;
        await using ServerProcess server = await ServerProcess.StartAsync(extraArguments: "--unsafe-no-fsync");
        var load = new UnaryLoad(server.ClientUrl, "/etcdserverpb.KV/Put", connections: 1, streams: 10);
        int keys = 0;
        string? thread = null;
        await Deadline.UntilAsync(
            async () =>
            {
                await load.RunAsync(500, _ => new PutRequest { Key = ByteString.CopyFromUtf8($"{keys++}".PadRight(KeyBytes)) });
                return (thread = CollectorOf(server)) is not null;
            },
            _limit);

        // The number of the call, then its arguments: FUTEX_WAIT_BITSET_PRIVATE, with or without FUTEX_CLOCK_REALTIME, and no time-out.
        await Deadline.UntilAsync(async () => (await File.ReadAllTextAsync($"{thread}/syscall")).Split(' ') is [_, _, "0x89" or "0x189", _, "0x0", ..], _limit);
    }

    private static string? CollectorOf(ServerProcess server) => Directory.GetDirectories($"/proc/{server.Id}/task").FirstOrDefault(static thread =>
    {
        try
        {
            return File.ReadAllText($"{thread}/comm") == ".NET BGC\n";
        }
        catch (IOException)
        {
            // It has ended.
            return false;
        }
    });
}
