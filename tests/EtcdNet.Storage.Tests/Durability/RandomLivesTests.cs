using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>
/// Runs puts, deletes, transactions, leases, compaction, collection, checkpoints and WAL releases in random order, with
/// shutdowns and power losses in between.
/// </summary>
/// <remarks>
/// After each restart, all readable versions are compared with a reference model. The hash is compared with an
/// in-memory state machine that never stopped.
/// </remarks>
public sealed class RandomLivesTests(ITestOutputHelper output)
{
    private const int Lives = 16;
    private const long CollectedBytesMin = 16 << 20;
    private readonly SimDisk _disk = new();
    private readonly VersionList _model = new();
    private readonly StateMachine.StateMachine _witness = new(new MemoryBackend(), minLeaseTtl: 2);
    private readonly List<InternalRaftRequest> _inFlight = [];
    private ulong _acknowledged;
    private Random _random = null!;
    private long _nextLease = 1;
    private int _starts;
    private long _skippedBytes;
    private int _fromSavedIndex;
    private bool _hasLostPower;

    [Fact]
    public void Random_lives_lose_nothing_and_bring_nothing_back()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        _random = new Random(seed);
        long collected = 0;
        int crashes = 0;
        int fromCheckpoint = 0;
        // The collected amount depends on the timing of FASTER's background flushes, so a run may need more lives.
        for (int life = 0; life < Lives || (collected <= CollectedBytesMin && life < 4 * Lives); life++)
        {
            Life member = Start();
            fromCheckpoint += member.Store.Recovered is null ? 0 : 1;
            bool crash = _random.Next(3) > 0;
            crashes += crash ? 1 : 0;
            if (crash && _random.Next(2) == 0)
                PlantPowerCut(_random.Next(20, 1500));
            Live(member, _random.Next(100, 700));
            collected += member.CollectedBytes;
            if (crash)
                CutPower(member);
            else
                member.Dispose();
        }

        using (Start())
            output.WriteLine($"{_acknowledged} entries, revision {_model.Revision}, {crashes} power cuts, {fromCheckpoint} starts from a checkpoint, {collected >> 20} MiB collected");
        Assert.True(collected > CollectedBytesMin, $"{collected} bytes were collected");
        Assert.True(fromCheckpoint > Lives / 4);
        Assert.True(_fromSavedIndex > 0);
        output.WriteLine($"{_skippedBytes >> 20} MiB recovered from summaries");
        output.WriteLine($"{_fromSavedIndex} starts from a saved index");
    }

    private Life Start()
    {
        // Use both single-page files, which are deleted whole, and larger files, which are freed page by page.
        // Every fourth run ignores the page summaries, as an older release does, and so may leave stale ones.
        var member = new Life(_disk, segmentBits: _random.Next(21, 24), usesSummaries: ++_starts % 4 != 0);
        _skippedBytes += member.Store.Backend.SkippedBytes;
        _fromSavedIndex += member.UsedSavedIndex ? 1 : 0;
        // The saved index is never synced, so a power loss may leave it incomplete.
        Assert.All(member.Store.Problems, problem =>
        {
            Assert.True(_hasLostPower, problem);
            Assert.Matches($"^{Life.IndexProblem}.*incomplete or damaged", problem);
        });
        // Any prefix of the batch that was in flight at the power loss may have survived.
        Assert.InRange(member.LastIndex, _acknowledged, _acknowledged + (ulong)_inFlight.Count);
        foreach (InternalRaftRequest request in _inFlight.Take((int)(member.LastIndex - _acknowledged)))
            Apply(request);
        _inFlight.Clear();
        AssertSame(member);
        return member;
    }

    private void Live(Life member, int steps)
    {
        try
        {
            for (int i = 0; i < steps; i++)
                Step(member);
            member.FinishCheckpoint();
        }
        catch (DiskFailedException)
        {
            // The injected power loss.
        }
    }

    private void Step(Life member)
    {
        switch (_random.Next(100))
        {
            case < 68:
                Write(member);
                break;
            case < 76:
                member.Machine.Compactor.Step(_random.Next(1, 10));
                break;
            case < 93:
                if (!member.Machine.Compactor.IsRunning)
                {
                    if (_random.Next(10) == 0)
                        member.Store.Backend.EndPage();
                    member.Collect(_random.Next(1, 3 << 20));
                    // The index can be saved only between compactions, which is rare here.
                    if (_random.Next(4) == 0)
                        member.Checkpoint(savesIndex: true);
                }

                break;
            case < 98:
                member.BeginCheckpoint(savesIndex: _random.Next(3) > 0);
                break;
            case 98:
                member.FinishCheckpoint();
                break;
            default:
                AssertSame(member);
                break;
        }
    }

    private void Write(Life member)
    {
        for (int i = _random.Next(1, 5); i > 0; i--)
        {
            InternalRaftRequest request = NewRequest();
            _inFlight.Add(request);
            if (request.Put is null && request.DeleteRange is null)
                break; // the next request may depend on this one's result
        }

        member.Write([.. _inFlight]);
        foreach (InternalRaftRequest request in _inFlight)
            Apply(request);
        _inFlight.Clear();
    }

    private void Apply(InternalRaftRequest request)
    {
        _model.Apply(request);
        _acknowledged++;
        Assert.Null(_witness.Apply(_acknowledged, 1, request.Clone()).Error);
    }

    private InternalRaftRequest NewRequest() => _random.Next(100) switch
    {
        < 62 => new InternalRaftRequest { Put = NewPut() },
        < 74 => new InternalRaftRequest { DeleteRange = NewDelete() },
        < 86 => new InternalRaftRequest { Txn = NewTxn() },
        < 90 => new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = _nextLease++, TTL = 100 } },
        < 93 when _inFlight.Count == 0 && AnyLease() is > 0 and var lease => new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = lease } },
        _ when _inFlight.Count == 0 && _model.Revision > _model.Compacted + 1 => new InternalRaftRequest { Compaction = new CompactionRequest { Revision = NewCompaction() } },
        _ => new InternalRaftRequest { Put = NewPut() },
    };

    private long NewCompaction() =>
        _random.Next(3) == 0 ? _model.Revision : _random.NextInt64(_model.Compacted + 1, _model.Revision + 1);

    private PutRequest NewPut()
    {
        byte[] value = new byte[_random.Next(200) switch
        {
            0 => _random.Next(1 << 20, 3 << 20),
            < 16 => _random.Next(150_000),
            < 120 => _random.Next(30_000),
            _ => _random.Next(300),
        }];
        _random.NextBytes(value);
        return new PutRequest { Key = Key(_random.Next(60)), Value = UnsafeByteOperations.UnsafeWrap(value), Lease = _random.Next(4) == 0 ? AnyLease() : 0 };
    }

    private DeleteRangeRequest NewDelete()
    {
        int first = _random.Next(60);
        var delete = new DeleteRangeRequest { Key = Key(first) };
        if (_random.Next(4) == 0)
            delete.RangeEnd = Key(first + _random.Next(1, 12));
        return delete;
    }

    private TxnRequest NewTxn()
    {
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare
        {
            Key = Key(_random.Next(60)), Target = Compare.Types.CompareTarget.Version, Result = Compare.Types.CompareResult.Equal, Version = _random.Next(3),
        });
        // Keys must differ within a branch.
        foreach (int key in Enumerable.Range(0, _random.Next(1, 4)))
        {
            txn.Success.Add(new RequestOp { RequestPut = NewPut().With(Key(key * 20 + _random.Next(20))) });
            txn.Failure.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Key(key * 20 + _random.Next(20)) } });
        }

        return txn;
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"key{number:d2}");

    private long AnyLease() => _model.Leases.Count == 0 ? 0 : _model.Leases.ElementAt(_random.Next(_model.Leases.Count));

    private void PlantPowerCut(int changes)
    {
        long at = _disk.Changes + changes;
        _disk.BeforeChange = (operation, path) =>
        {
            if (_disk.Changes >= at)
                throw new DiskFailedException(operation, path, "power cut (planted)");
        };
    }

    private void CutPower(Life member)
    {
        _disk.BeforeChange = static (operation, path) => throw new DiskFailedException(operation, path, "power cut");
        try
        {
            member.Dispose();
        }
        catch (DiskFailedException)
        {
            // The failed disk prevents a clean shutdown.
        }

        string file = Path.Combine(member.Store.Backend.Directory, Path.GetFileName(Life.IndexFile));
        byte[]? index = _disk.FileExists(file) ? _disk.Bytes(file) : null;
        _disk.Crash(_random);
        // The kernel has usually written the saved index back by the time that the power fails.
        if (_random.Next(4) > 0 && index is not null)
            _disk.Put(file, index);
        _hasLostPower = true;
    }

    private void AssertSame(Life member)
    {
        Assert.Equal(_model.Revision, member.Machine.Store.CurrentRevision);
        Assert.Equal(_model.Dump(_model.Revision), member.Dump(0));
        for (int i = 0; i < 3 && _model.Compacted < _model.Revision; i++)
        {
            long revision = _random.NextInt64(Math.Max(1, _model.Compacted), _model.Revision + 1);
            Assert.Equal(_model.Dump(revision), member.Dump(revision));
            Assert.Equal(_witness.HashKv(revision), member.Machine.HashKv(revision));
        }

        Assert.Equal(_model.History(), member.History());
        Assert.Equal(_witness.Hash(), member.Machine.Hash());
        if (!member.Machine.Compactor.IsRunning)
            Assert.Equal(member.CountBytesInUse(), member.Store.Backend.SizeInUseInBytes);
    }
}

internal static class PutExtensions
{
    internal static PutRequest With(this PutRequest put, ByteString key)
    {
        put.Key = key;
        return put;
    }
}
