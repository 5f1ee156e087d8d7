using EtcdNet.Core.Calls;
using EtcdNet.Core.Locks;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Locks;

/// <summary>
/// Tests sessions that make concurrent lock calls and cancel them at random. Only the holder's entry may remain.
/// </summary>
public sealed class GivenUpCallsTests
{
    private const int Sessions = 3;

    private static readonly ByteString s_name = ByteString.CopyFromUtf8("q");

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task What_is_held_stays_and_what_is_given_up_goes(int seed)
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        MemberServices services = world[1].Services;
        for (int lease = 1; lease <= Sessions; lease++)
            await services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = lease, TTL = 6000 }, new CallContext());
        var queue = new LockQueue(services.Kv, services.Watch, services.Lease, guard: null);
        var random = new Random(seed);
        KeyValue? held = null;
        for (int round = 0; round < 150; round++)
        {
            // Draw the random values here, so that a seed always produces the same calls.
            (long Lease, Task<bool> Holds)[] calls = [.. Enumerable.Range(0, random.Next(1, 6)).Select(_ =>
            {
                (long lease, int kind, int patience) = (random.Next(Sessions) + 1, random.Next(4), random.Next(3) == 0 ? 0 : 1 << random.Next(14));
                return (lease, Task.Run(() => AskAsync(services, queue, lease, kind, patience)));
            })];
            await Task.WhenAll(calls.Select(static call => call.Holds)).WaitAsync(Deadline.Limit);
            long[] holders = [.. calls.Where(static call => call.Holds.Result).Select(static call => call.Lease).Append(held?.Lease ?? 0).Where(static lease => lease != 0).Distinct()];
            Assert.True(holders.Length <= 1, $"round {round}: the sessions {string.Join(", ", holders)} hold it at once");

            // The entry of a call that was canceled while joining may still appear briefly.
            IReadOnlyList<KeyValue> entries = [];
            await Deadline.UntilAsync(() => (entries = Entries()).Select(static entry => entry.Lease).SequenceEqual(holders), $"only what is held in round {round}");
            KeyValue? now = entries.SingleOrDefault();
            if (held is not null)
                Assert.Equal(held.CreateRevision, now!.CreateRevision);
            held = now;
            if (held is null || random.Next(3) != 0)
                continue;
            await services.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, new CallContext());
            held = null;
        }
        IReadOnlyList<KeyValue> Entries() => world[1].Machine.Store.Range(new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("q/"), RangeEnd = ByteString.CopyFromUtf8("q0"),
        }).Kvs;
    }

    /// <summary>
    /// Returns true if the session acquires the lock or wins the election. Both use the same queue here.
    /// </summary>
    private static async Task<bool> AskAsync(MemberServices services, LockQueue queue, long lease, int kind, int patience)
    {
        using var leaving = new CancellationTokenSource();
        if (patience == 0)
            await leaving.CancelAsync();
        var call = new CallContext { Cancellation = leaving.Token };
        Task asking = kind switch
        {
            < 2 => new LockService(services.Kv, new FakeHeaders(), queue)
                .LockAsync(new LockRequest { Name = s_name, Lease = lease }, call).AsTask(),
            _ => new ElectionService(new FakeHeaders(), queue)
                .CampaignAsync(new CampaignRequest { Name = s_name, Lease = lease, Value = ByteString.CopyFrom((byte)kind) }, call).AsTask(),
        };
        for (int i = 0; i < patience && !asking.IsCompleted; i++)
            await Task.Yield();
        await leaving.CancelAsync();
        try
        {
            await asking;
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
