using System.Buffers.Binary;
using System.Text;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Records;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The reader of bbolt files and of etcd's schema, as the snapshot commands use it.</summary>
/// <remarks>
/// If the first part of the input is empty, the other parts are the pages of a file without their trailing zeros.
/// Otherwise the parts are rows (bucket, key, value), which are written to a well-formed file.
/// </remarks>
internal sealed class BoltTarget : IFuzzTarget
{
    private readonly string _path = Path.Combine(Path.GetTempPath(), $"etcdnet-fuzz-{Environment.ProcessId}.db");

    public IEnumerable<string> Assemblies => ["EtcdNet.Storage", "EtcdNet.StateMachine"];

    public IEnumerable<byte[]> Seeds()
    {
        yield return Parts.Join(BoltSeeds.Rows());
        yield return Pages(FromRows(BoltSeeds.Rows()));
        yield return Pages(FromRows(BoltSeeds.RowsWithBranchAndOverflowPages()));

        static byte[] Pages(byte[] file) => Parts.Join(
            [[], .. file.Chunk(BoltFormat.PageBytes).Select(static page => page.AsSpan().TrimEnd((byte)0).ToArray())]);
    }

    public bool Run(byte[] input)
    {
        List<byte[]> parts = Parts.Split(input);
        try
        {
            byte[]? exported = Restore(parts[0].Length == 0 ? FromPages(parts.Skip(1)) : FromRows(parts));
            Check.That(exported is null || Restore(exported) is not null, "a restored state exports a valid snapshot");
            return exported is not null;
        }
        finally
        {
            File.Delete(_path);
        }
    }

    /// <summary>Restores a file and exports the result. Returns null if the file fails verification.</summary>
    private byte[]? Restore(byte[] bytes)
    {
        File.Delete(_path);
        File.WriteAllBytes(_path, bytes);
        using var file = SnapshotFile.Open(_path);
        bool isValid = SnapshotCheck.Run(file, needsChecksum: false).Count == 0;
        try
        {
            BoltMeta.DeclaredBytes(bytes);
            BoltDatabase database = file.OpenDatabase();
            SnapshotStatus.Of(database);
            var reader = new EtcdDatabaseReader(database);
            EtcdState state = reader.ReadState();
            var backend = new MemoryBackend();
            var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 1);
            machine.Import(state.ToImage(reader.CopyKeys(backend), state.Index, state.Term), backend);
            using PinnedState pinned = machine.Pin();
            return isValid ? Write(EtcdDatabase.Of(pinned)) : null;
        }
        catch (Exception error) when (!isValid && IsDocumented(error))
        {
            return null;
        }
    }

    private static bool IsDocumented(Exception error) =>
        error is InvalidDataException or StateCorruptedException or BackendCorruptedException;

    private static byte[] FromPages(IEnumerable<byte[]> pages)
    {
        using var file = new MemoryStream();
        foreach ((int index, byte[] content) in pages.Index())
        {
            byte[] page = new byte[BoltFormat.PageBytes];
            content.AsSpan(0, Math.Min(content.Length, page.Length)).CopyTo(page);
            if (index < 2)
            {
                Span<byte> meta = page.AsSpan(BoltFormat.PageHeaderBytes, BoltFormat.MetaBytes);
                BinaryPrimitives.WriteUInt64LittleEndian(meta[^8..], BoltFormat.Fnv1A(meta[..^8]));
            }
            file.Write(page);
        }
        return file.ToArray();
    }

    private static byte[] FromRows(IEnumerable<byte[]> parts)
    {
        var order = Comparer<byte[]>.Create(static (left, right) => left.AsSpan().SequenceCompareTo(right));
        var buckets = new Dictionary<string, SortedDictionary<byte[], byte[]>>();
        foreach (byte[][] row in parts.Chunk(3))
        {
            if (row is not [{ Length: > 0 } bucket, { Length: > 0 and <= BoltFormat.KeyBytesMax } key, byte[] value])
                continue;
            string name = Encoding.ASCII.GetString(bucket);
            buckets.TryAdd(name, new SortedDictionary<byte[], byte[]>(order));
            buckets[name][key] = value;
        }
        return Write(new BoltFile(buckets.Select(static bucket =>
            new BoltBucket(bucket.Key, bucket.Value.Select(static row => new BoltPair(row.Key, row.Value))))));
    }

    private static byte[] Write(BoltFile file)
    {
        using (file)
        {
            while (file.MeasureNext(1 << 16))
            {
            }
            using var bytes = new MemoryStream();
            while (file.WriteNext(1 << 16) is { IsEmpty: false } chunk)
                bytes.Write(chunk.Span);
            return bytes.ToArray();
        }
    }
}
