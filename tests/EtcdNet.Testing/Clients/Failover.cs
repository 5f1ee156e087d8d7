using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Clients;

/// <summary>Writes to a cluster while it replaces its leader.</summary>
public static class Failover
{
    /// <summary>
    /// Kills the leader, sends a put to alternating survivors every 20 ms, and returns the time to the first
    /// acknowledgment.
    /// </summary>
    public static Task<TimeSpan> KillAndPutAsync(
        IEnumerable<ServerProcess> members, ServerProcess leader, string key, string value)
    {
        return FailAndPutAsync(members.Except([leader]), KillAsync, key, value);

        Task KillAsync()
        {
            leader.SendKill();
            return Task.CompletedTask;
        }
    }

    /// <summary>Does the same as <see cref="KillAndPutAsync"/> with another fault.</summary>
    public static async Task<TimeSpan> FailAndPutAsync(
        IEnumerable<ServerProcess> survivors, Func<Task> fail, string key, string value)
    {
        EtcdClient[] clients = [.. survivors.Select(static member => new EtcdClient(member.ClientUrl))];
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };
        var done = new TaskCompletionSource<long>();
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        try
        {
            // Open the connections before measuring.
            foreach (EtcdClient client in clients)
                await client.StatusAsync();
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
            await fail();
            long killed = Stopwatch.GetTimestamp();
            var attempts = new List<Task>();
            while (!done.Task.IsCompleted)
            {
                attempts.Add(TryAsync(clients[attempts.Count % clients.Length]));
                await timer.WaitForNextTickAsync(limit.Token);
            }

            await limit.CancelAsync();
            await Task.WhenAll(attempts).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return Stopwatch.GetElapsedTime(killed, await done.Task);
        }
        finally
        {
            Array.ForEach(clients, static client => client.Dispose());
        }

        async Task TryAsync(EtcdClient client)
        {
            if ((await client.PutAsync(put, limit.Token)).Status == GrpcStatus.OK)
                done.TrySetResult(Stopwatch.GetTimestamp());
        }
    }
}
