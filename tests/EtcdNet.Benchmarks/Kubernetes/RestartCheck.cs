using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Restarts all members after SIGKILL and after SIGTERM, and compares their hashes.</summary>
internal static class RestartCheck
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(10);

    /// <summary>Returns whether all hashes are equal. They are of one revision, because leases still expire.</summary>
    public static async Task<bool> RunAsync(IReadOnlyList<ServerProcess> members)
    {
        using var client = new EtcdClient(members[0].ClientUrl);
        long revision = (await client.RangeAsync("any")).Answer.Header.Revision;
        HashSet<uint> hashes = [.. await Task.WhenAll(members.Select(member => HashAsync(member, revision)))];
        foreach (bool kills in (bool[])[true, false])
        {
            await Task.WhenAll(members.Select(member => kills ? member.KillAsync() : member.TerminateAsync()));
            var clock = Stopwatch.StartNew();
            await Task.WhenAll(members.Select(static member => member.StartAsync()));
            Console.WriteLine($"restarted after {(kills ? "SIGKILL" : "SIGTERM")}: {clock.Elapsed.TotalSeconds:0.0} s");
            hashes.UnionWith(await Task.WhenAll(members.Select(member => HashAsync(member, revision))));
        }
        Console.WriteLine(hashes.Count == 1 ? "the hashes are equal" : "failed: the hashes differ");
        return hashes.Count == 1;
    }

    private static async Task<uint> HashAsync(ServerProcess member, long revision)
    {
        using var client = new EtcdClient(member.ClientUrl);
        // After a linearizable read, the member has applied the revision and the last compaction.
        await Deadline.UntilAsync(async () => (await client.RangeAsync("any")).Value is not null, s_limit);
        byte[] request = GrpcFrames.Encode(new HashKVRequest { Revision = revision });
        GrpcReply<byte[]> reply =
            await client.Grpc.CallBytesAsync("/etcdserverpb.Maintenance/HashKV", request, callLimit: s_limit);
        HashKVResponse response = HashKVResponse.Parser.ParseFrom(reply.Answer);
        Console.WriteLine($"{member.Name}: hash {response.Hash} of revisions {response.CompactRevision} to {revision}");
        return response.Hash;
    }
}
