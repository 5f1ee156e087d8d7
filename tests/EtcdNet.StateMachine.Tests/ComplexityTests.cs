using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Tests.Auth;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.StateMachine.Tests;

/// <summary>Counts the operations that worst-case inputs need, to detect algorithms that become quadratic.</summary>
public sealed class ComplexityTests(ITestOutputHelper output)
{
    private const int Puts = 5000;
    private const int Deletes = 5000;
    private const int Depth = 100;

    // An operation needs a few tree searches. Comparing each put with each delete takes 5,000 reads per operation.
    private const int ReadsPerOperationMax = 400;

    private readonly CountedKeys _keys = new();

    /// <summary>Layouts of a transaction: flat, in equal parts, deeply nested, and spread over all levels.</summary>
    public static TheoryData<string> Shapes => ["flat", "parts", "deep", "ladder"];

    [Theory]
    [MemberData(nameof(Shapes))]
    public void Checking_a_transaction_does_not_compare_each_put_with_each_delete(string shape)
    {
        TxnRequest txn = Transaction(shape);
        AssertFewReads(() => RequestChecks.Check(txn, int.MaxValue));
    }

    [Theory]
    [MemberData(nameof(Shapes))]
    public void Applying_a_transaction_does_not_compare_each_put_with_each_delete(string shape)
    {
        var machine = new Machine();
        for (int i = 0; i < Puts; i++)
            machine.Put($"put{i:d6}");
        TxnRequest txn = Transaction(shape);
        AssertFewReads(() => machine.Txn(txn));
    }

    [Fact]
    public void The_keys_of_a_lease_are_authorized_once_per_transaction()
    {
        const int Lease = 7, Attached = 200;
        var world = new AuthMachine();
        world.Machine.Grant(Lease);
        // Only long keys are retained without a copy, so only their reads can be counted.
        for (int i = 0; i < Attached; i++)
            world.Machine.State.Leases.Attach(Lease, _keys.New($"b/attached{i:d300}").Memory);
        RequestOp[] puts = [.. Enumerable.Range(0, 100).Select(static i => Op.Put($"b{i}", lease: Lease))];

        long once = Reads([puts[0]]);
        Assert.InRange(once, Attached, long.MaxValue);
        Assert.Equal(once, Reads(puts));
        Assert.Equal(once, Reads([.. puts.Select(static put => Op.Nested(Op.Txn(then: [put])))]));

        long Reads(RequestOp[] ops) => _keys.ReadsOf(() => RequestPermissions.Check(
            world.Auth.View, new Caller("bob", world.Auth.View.Revision), world.Machine.State.Leases,
            Op.Txn(then: ops)));
    }

    private void AssertFewReads(Action work)
    {
        long reads = _keys.ReadsOf(work) / (Puts + Deletes);
        output.WriteLine($"{reads} key reads per operation");
        // Fewer reads than the lower bound mean that the work is done on copies, which this test cannot observe.
        Assert.InRange(reads, 10, ReadsPerOperationMax);
    }

    private TxnRequest Transaction(string shape)
    {
        RequestOp[] ops =
        [
            .. Enumerable.Range(0, Deletes).Select(i =>
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = _keys.New($"absent{i:d6}") } }),
            .. Enumerable.Range(0, Puts).Select(i =>
                new RequestOp { RequestPut = new PutRequest { Key = _keys.New($"put{i:d6}"), IgnoreValue = true } }),
        ];
        return shape switch
        {
            "parts" => Op.Txn(then: [.. ops.Chunk(40).Select(static part => Op.Nested(Op.Txn(then: part)))]),
            "deep" => Enumerable.Range(0, Depth).Aggregate(
                Op.Txn(then: ops), static (txn, level) => Op.Txn(then: [Op.Nested(txn), Op.Delete($"level{level}")])),
            "ladder" => ops.Chunk(ops.Length / Depth).Aggregate(
                new TxnRequest(), static (txn, step) => Op.Txn(then: [Op.Nested(txn), .. step])),
            _ => Op.Txn(then: ops),
        };
    }
}
