using System.Buffers.Binary;
using System.Security.Cryptography;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.Snapshots;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Tests what <c>etcdnet snapshot verify</c> reports about a file.</summary>
public sealed class SnapshotCheckTests : IDisposable
{
    private const int PageBytes = 4096;
    private readonly ITestOutputHelper _output;
    private readonly TempDirectory _directory = new();
    private readonly byte[] _database;

    public SnapshotCheckTests(ITestOutputHelper output)
    {
        _output = output;
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 2);
        for (ulong i = 1; i <= 400; i++)
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"k{i % 90}"), Value = ByteString.CopyFrom(new byte[i * 3]) };
            machine.Apply(i, term: 5, new InternalRaftRequest { Put = put }, isAwaited: false);
        }
        using PinnedState state = machine.Pin();
        using BoltFile file = EtcdDatabase.Of(state);
        _database = RandomBolt.Write(file);
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_whole_one_passes_and_a_checksum_is_missed_or_wrong()
    {
        byte[] saved = [.. _database, .. SHA256.HashData(_database)];
        Assert.Empty(Check(saved, needsChecksum: true));
        Assert.Empty(Check(_database, needsChecksum: false));
        string problem = Assert.Single(Check(_database, needsChecksum: true));
        Assert.StartsWith("the SHA-256 trailer is missing", problem, StringComparison.Ordinal);
        saved[^1] ^= 1;
        Assert.StartsWith("its SHA-256 is ", Assert.Single(Check(saved, needsChecksum: false)), StringComparison.Ordinal);
    }

    /// <summary>
    /// bbolt's own check also finds these pages. A server that wrote to such a file would leak a page or allocate it
    /// twice.
    /// </summary>
    [Fact]
    public void Pages_that_nobody_owns_or_that_are_free_and_in_use_are_found()
    {
        byte[] longer = [.. _database, .. new byte[PageBytes]];
        for (int meta = 0; meta < 2; meta++)
        {
            Span<byte> fields = longer.AsSpan((meta * PageBytes) + BoltFormat.PageHeaderBytes);
            BinaryPrimitives.WriteInt64LittleEndian(fields[40..], longer.Length / PageBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(fields[56..], BoltFormat.Fnv1A(fields[..56]));
        }
        Assert.Equal([$"page {_database.Length / PageBytes} is neither in use nor free"], Check(longer, needsChecksum: false));

        byte[] freed = [.. _database];
        Span<byte> freelist = freed.AsSpan((int)BoltFormat.FreelistId * PageBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(freelist[10..], 2);
        BinaryPrimitives.WriteUInt64LittleEndian(freelist[BoltFormat.PageHeaderBytes..], 4);
        BinaryPrimitives.WriteUInt64LittleEndian(freelist[(BoltFormat.PageHeaderBytes + 8)..], 1_000_000);
        Assert.Equal(["page 4 is in use, or free twice", $"page 1000000 is in the list of free pages, but there are {freed.Length / PageBytes} pages"], Check(freed, needsChecksum: false));
    }

    [Theory]
    [InlineData("3.5.9", true)]
    [InlineData("3.7.0", true)]
    [InlineData("3.8.0", false)]
    [InlineData("4.0.0", false)]
    public void A_later_release_is_named(string release, bool passes)
    {
        byte[] other = [.. _database];
        int at = other.AsSpan().IndexOf("storageVersion"u8) + "storageVersion".Length;
        System.Text.Encoding.ASCII.GetBytes(release).CopyTo(other, at);
        Assert.Equal(
            passes ? [] : [$"it is a database of etcd {release}; the newest supported version is 3.7.0"],
            Check(other, needsChecksum: false));
    }

    [Fact]
    public void Whatever_passes_can_be_restored()
    {
        int seed = TestSeed.Next();
        _output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        (int refused, int passed) = (0, 0);
        for (int round = 0; round < 300; round++)
        {
            byte[] wrong = RandomBolt.Damage(_database, random);
            if (Check(wrong, needsChecksum: false).Count > 0)
            {
                refused++;
                continue;
            }
            passed++;
            using SnapshotFile file = Write(wrong);
            var reader = new EtcdDatabaseReader(file.OpenDatabase());
            EtcdState state = reader.ReadState();
            var backend = new MemoryBackend();
            long newest = reader.CopyKeys(backend);
            new StateMachine.StateMachine(backend, minLeaseTtl: 1).Import(state.ToImage(newest, state.Index, state.Term), backend);
        }
        _output.WriteLine($"{refused} refused, {passed} passed");
        Assert.True(refused > 100 && passed > 5, $"{refused} refused, {passed} passed");
    }

    [Fact]
    public void A_revert_rejects_a_damaged_record_even_if_the_checksum_matches()
    {
        // This is the key k1, its create revision, and its mod revision, which then differs from the record's own.
        ReadOnlySpan<byte> record = "k1\u0010\u0002\u0018\u0002"u8;
        _database[_database.AsSpan().IndexOf(record) + record.Length - 1]++;
        using SnapshotFile file = Write([.. _database, .. SHA256.HashData(_database)]);
        using var keys = new SnapshotKeys();
        var error = Assert.Throws<InvalidDataException>(() => keys.Collect(file, ByteString.Empty, null));
        Assert.StartsWith("the database is damaged at revision 2", error.Message, StringComparison.Ordinal);
    }

    private IReadOnlyList<string> Check(byte[] bytes, bool needsChecksum)
    {
        using SnapshotFile file = Write(bytes);
        return SnapshotCheck.Run(file, needsChecksum);
    }

    private SnapshotFile Write(byte[] bytes)
    {
        string path = Path.Combine(_directory.Path, "file.db");
        File.WriteAllBytes(path, bytes);
        return SnapshotFile.Open(path);
    }
}
