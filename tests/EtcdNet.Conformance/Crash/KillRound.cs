using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Crash;

/// <summary>The state that an <see cref="Aim"/> needs to kill the server during one round of writes.</summary>
/// <param name="Server">The running server.</param>
/// <param name="Client">A client for the aim's own requests.</param>
/// <param name="Ledger">The results that the clients have recorded.</param>
/// <param name="Random">The random number generator.</param>
/// <param name="Before">The revision when the round began.</param>
/// <param name="Compacted">The compact revision when the round began.</param>
internal sealed record KillRound(ServerProcess Server, EtcdClient Client, Ledger Ledger, Random Random, long Before, long Compacted)
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Waits until more writes are acknowledged. Counting writes instead of time makes the tests independent of machine
    /// speed.
    /// </summary>
    /// <param name="more">The number of additional writes.</param>
    /// <param name="until">A task whose completion ends the wait early.</param>
    public async Task WaitForWritesAsync(int more, Task? until = null)
    {
        int enough = Ledger.Count + more;
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(1));
        long end = Environment.TickCount64 + (long)_limit.TotalMilliseconds;
        while (Ledger.Count < enough && until is not { IsCompleted: true } && await timer.WaitForNextTickAsync())
            Assert.True(Environment.TickCount64 < end, $"{Ledger.Count} writes in a minute, {enough} were awaited");
    }

    /// <summary>Records the hash of a revision, unless the server is killed first.</summary>
    public async Task NoteHashAsync(long revision)
    {
        try
        {
            GrpcReply<HashKVResponse> reply = await Client.HashKvAsync(revision);
            if (reply.Status == GrpcStatus.OK)
                Ledger.Note(new HashNote(revision, reply.Answer.Hash, reply.Answer.CompactRevision));
        }
        catch (Exception e) when (e is HttpRequestException or IOException or InvalidDataException or OperationCanceledException)
        {
            // The server was killed before it responded.
        }
    }

    /// <summary>Requests a physical compaction and records whether it finished before the kill.</summary>
    public async Task CompactAsync(long revision)
    {
        Ledger.CompactionAsked = revision;
        try
        {
            GrpcReply<CompactionResponse> reply = await Client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true });
            Ledger.CompactionDone = reply.Status == GrpcStatus.OK;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or InvalidDataException or OperationCanceledException)
        {
            // The server was killed before it responded.
        }
    }

    /// <summary>
    /// Waits for an event for at most a minute. After a timeout the kill happens at an arbitrary moment.
    /// </summary>
    public static async Task SeeAsync(Task seen)
    {
        try
        {
            await seen.WaitAsync(_limit);
        }
        catch (TimeoutException)
        {
            // The round counts as a miss.
        }
    }
}
