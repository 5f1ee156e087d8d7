using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Usage;
using EtcdNet.Testing;

namespace EtcdNet.StateMachine.Tests.Usage;

/// <summary>Tests the incremental usage of prefixes against a full scan.</summary>
public sealed class PrefixUsageTests(ITestOutputHelper output)
{
    private static readonly string[] s_prefixes = ["", "a", "a/", "a/b", "ab", "b/"];

    [Fact]
    public void Incremental_usage_equals_a_recount()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 20; round++)
        {
            var machine = new Machine();
            machine.Grant(1);
            Change(machine, random, 40);
            string[] prefixes = [.. s_prefixes.Where(_ => random.Next(3) > 0)];
            PrefixUsage usage = Start(machine, prefixes);
            Change(machine, random, 20);
            usage.Count(CancellationToken.None);
            for (int step = 0; step < 20; step++)
            {
                for (int i = 0; i < prefixes.Length; i++)
                    Assert.Equal(Recount(machine, prefixes[i]), usage.AmountOf(i));
                Change(machine, random, 3);
            }
            Assert.Equal(0, machine.Store.Pins.Count);
        }
    }

    [Fact]
    public void Changes_to_large_values_read_no_records()
    {
        var machine = new Machine();
        machine.Put("a1", new string('x', 20_000));
        machine.Put("a2", new string('x', 30_000));
        PrefixUsage usage = Start(machine, ["a"]);
        usage.Count(CancellationToken.None);
        int reads = machine.Backend.Reads;
        var same = new PutRequest { Key = Machine.Bytes("a1"), Value = Machine.Bytes(new string('y', 20_000)) };
        Assert.Equal(new PrefixAmount(0, 0), usage.GrowthOf(same));
        machine.Put("a1", "small");
        machine.Delete("a", "b");
        Assert.Equal(reads, machine.Backend.Reads);
        Assert.Equal(new PrefixAmount(0, 0), usage.AmountOf(0));
    }

    [Fact]
    public void A_snapshot_requests_a_recount()
    {
        Machine behind = new(), ahead = new();
        ahead.Put("a1", "value");
        PrefixUsage? next = null;
        var prefixes = new PrefixSet(["a"u8.ToArray()]);
        PrefixUsage.Start(behind.Store, prefixes, () => next = PrefixUsage.Start(behind.Store, prefixes, () => { }))
            .Count(CancellationToken.None);
        var restored = new StateMachine(ahead.Backend, minLeaseTtl: 2);
        restored.Restore(ahead.State.Capture(), ahead.Backend);
        behind.State.Adopt(restored);
        Assert.NotNull(next);
        next.Count(CancellationToken.None);
        Assert.Equal(Recount(ahead, "a"), next.AmountOf(0));
    }

    private static PrefixUsage Start(Machine machine, string[] prefixes) => PrefixUsage.Start(
        machine.Store, new PrefixSet([.. prefixes.Select(static text => Machine.Bytes(text).ToByteArray())]),
        static () => Assert.Fail("no snapshot was installed"));

    private static PrefixAmount Recount(Machine machine, string prefix)
    {
        var request = new UsageRequest { Prefix = Machine.Bytes(prefix) };
        KeySelection keys = KeySelection.Of(request.Prefix.Memory, machine.State.Auth.View, Caller.Anonymous);
        UsageGroup total = UsageScan.Run(machine.Store, keys, request, CancellationToken.None).Total;
        return new PrefixAmount(total.LiveBytes, total.Keys);
    }

    private static void Change(Machine machine, Random random, int count)
    {
        for (int i = 0; i < count; i++)
        {
            switch (random.Next(14))
            {
                case 0:
                    machine.Delete(Key(random), Key(random));
                    break;
                case 1:
                    machine.Delete(Key(random));
                    break;
                case 2:
                    machine.Revoke(1);
                    machine.Grant(1);
                    break;
                case 3:
                    machine.Compact(machine.Store.CurrentRevision, physically: false);
                    break;
                default:
                    int size = random.Next(4) == 0 ? random.Next(16_300, 16_450) : random.Next(200);
                    machine.Put(Key(random), new string('v', size), lease: random.Next(2));
                    break;
            }
        }
    }

    private static string Key(Random random) => new(random.GetItems("ab/".AsSpan(), random.Next(1, 4)));
}
