using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Etcd;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Etcd;

/// <summary>Tests the reader for etcd's WAL format. The conformance tests cover WALs written by etcd itself.</summary>
public sealed class EtcdWalReaderTests(ITestOutputHelper output)
{
    private const string Directory = "/wal";

    [Fact]
    public void Entries_that_were_replaced_are_gone()
    {
        EtcdLogScript log = new EtcdLogScript(7, 9).State(1, 7, 0);
        log.Entry(1, 1).Entry(2, 1).Entry(3, 1).Entry(4, 1).Cut().Entry(3, 2, [3]).State(2, 8, 3).Snapshot(2, 1);
        Assert.Equal("7/9 2/8/3 (2,1) 3 | 3@2:03", Read(log.Files));
    }

    [Fact]
    public void What_a_leader_s_state_took_the_place_of_is_gone()
    {
        // Entries 3 to 5 were never committed. The leader's snapshot has a different entry 4.
        EtcdLogScript log = new EtcdLogScript(7, 9).Entry(1, 1).Entry(2, 1).Entry(3, 1).Entry(4, 1).Entry(5, 1).State(1, 7, 2).Snapshot(4, 2).State(2, 0, 4);
        Assert.Equal("7/9 2/0/4 (4,2) 5 | ", Read(log.Files));
        Assert.Equal("7/9 2/0/4 (4,2) 5 | 5@2:", Read(log.Entry(5, 2).Files));
    }

    [Fact]
    public void A_state_that_was_not_taken_over_yet_does_not_count() =>
        Assert.Equal("7/9 1/7/1 (0,0) 1 | 1@1:", Read(new EtcdLogScript(7, 9).Entry(1, 1).State(1, 7, 1).Snapshot(9, 2).Files));

    [Fact]
    public void A_snapshot_record_that_would_discard_committed_entries_is_damage()
    {
        EtcdLogScript log = new EtcdLogScript(7, 9).Entry(1, 1).Entry(2, 2).Entry(3, 2).State(2, 7, 3).Snapshot(2, 1);
        var error = Assert.Throws<WalCorruptedException>(() => Read(log.Files));
        Assert.Contains("entry 3 was committed", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_record_length_above_2_GiB_is_damage()
    {
        using var directory = new TempDirectory();
        using (FileStream sparse = File.Create(Path.Combine(directory.Path, EtcdWalWriter.FileName)))
        {
            sparse.Write(BitConverter.GetBytes(1L << 31));
            sparse.SetLength(3L << 30);
        }
        var reader = new EtcdWalReader(FileDisk.Create(), directory.Path);
        var error = Assert.Throws<WalCorruptedException>(reader.Summarize);
        Assert.Contains("is too large", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_snapshot_file_without_metadata_is_skipped()
    {
        ByteString data = new Protocol.Raftpb.Snapshot { Data = ByteString.CopyFromUtf8("{}") }.ToByteString();
        var file = new Protocol.Snappb.Snapshot { Data = data, Crc = StateMachine.Crc32C.Compute(data.Span) };
        var disk = new SimDisk();
        disk.Put("/snap/1.snap", file.ToByteArray());
        Assert.Null(EtcdSnapFile.FindNewest(disk, "/snap", [default]));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_length_that_was_wiped_out_is_no_end(bool isWholeSector)
    {
        var log = new EtcdLogScript(7, 9);
        ulong index = 0;
        while (isWholeSector ? log.Position % 512 != 0 || index < 3 : index < 3)
            log.Entry(++index, 1, new byte[index % 20]);
        int at = log.Position;
        log.Entry(++index, 1, [1, 2, 3]).Entry(++index, 1);
        KeyValuePair<string, byte[]> file = log.Files.Single();
        file.Value.AsSpan(at, 8).Clear();
        Assert.Contains("a record has no length", Assert.Throws<WalCorruptedException>(() => Read([file])).Message, StringComparison.Ordinal);
    }

    /// <summary>After any corruption, the reader must return the complete log, a prefix of it, or an error.</summary>
    [Fact]
    public void Damage_is_found_or_takes_only_the_end()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        (int refused, int shortened, int whole) = (0, 0, 0);
        for (int round = 0; round < 40; round++)
        {
            (IReadOnlyList<KeyValuePair<string, byte[]>> files, HashSet<string> moments, string last) = RandomLog(random);
            Assert.Equal(last, Read(files));
            for (int i = 0; i < 50; i++)
            {
                try
                {
                    string read = Read(Damage(files, random));
                    Assert.Contains(read, moments);
                    (shortened, whole) = read == last ? (shortened, whole + 1) : (shortened + 1, whole);
                }
                catch (Exception error) when (error is WalCorruptedException or DataDirectoryException)
                {
                    refused++;
                }
            }
        }
        output.WriteLine($"{refused} refused, {shortened} shortened, {whole} read whole");
        Assert.True(refused > 500 && shortened > 50 && whole > 50, $"{refused} refused, {shortened} shortened, {whole} read whole");
    }

    /// <summary>
    /// etcd's checksums cover a record's data but not its type, so a corrupted entry could be read as the member's
    /// vote.
    /// </summary>
    [Fact]
    public void A_record_that_became_another_one_is_found_or_takes_only_the_end()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        (int refused, int read) = (0, 0);
        for (int round = 0; round < 30; round++)
        {
            (IReadOnlyList<KeyValuePair<string, byte[]>> files, HashSet<string> moments, _) = RandomLog(random);
            foreach ((string name, byte[] right) in files)
            {
                foreach (int at in TypesIn(right))
                {
                    byte[] wrong = [.. right];
                    wrong[at] ^= (byte)(1 << random.Next(3));
                    try
                    {
                        Assert.Contains(Read([.. files.Select(file => file.Key == name ? KeyValuePair.Create(name, wrong) : file)]), moments);
                        read++;
                    }
                    catch (Exception error) when (error is WalCorruptedException or DataDirectoryException)
                    {
                        refused++;
                    }
                }
            }
        }
        output.WriteLine($"{refused} refused, {read} read");
        Assert.True(refused > 500, $"{refused} refused, {read} read");
    }

    /// <summary>Returns the offset of each record's type, which follows the length and the first field's tag.</summary>
    private static IEnumerable<int> TypesIn(byte[] file)
    {
        for (int at = 0; at + sizeof(long) < file.Length && BinaryPrimitives.ReadInt64LittleEndian(file.AsSpan(at)) is not 0 and var length;)
        {
            yield return at + sizeof(long) + 1;
            at += sizeof(long) + (int)((length & 0xFFFFFF) + (length < 0 ? (length >> 56) & 7 : 0));
        }
    }

    /// <summary>Generates a random WAL and the expected read result after each record.</summary>
    private static (IReadOnlyList<KeyValuePair<string, byte[]>> Files, HashSet<string> Moments, string Last) RandomLog(Random random)
    {
        var log = new EtcdLogScript(7, 9) { Reserved = random.Next(3) * 1000 };
        (int last, ulong term, int commit) = (0, 1, 0);
        var terms = new Dictionary<int, ulong>();
        var moments = new HashSet<string> { Read(log.Files) };
        for (int i = random.Next(5, 60); i > 0; i--)
        {
            switch (random.Next(12))
            {
                case 0:
                    log.Cut();
                    break;
                case 1 when last > commit:
                    // A new leader overwrites the uncommitted entries.
                    last = random.Next(commit, last);
                    terms[++last] = ++term;
                    log.Entry((ulong)last, term, Bytes(random));
                    break;
                case 2 or 3:
                    commit = random.Next(commit, last + 1);
                    log.State(term, 7, (ulong)commit);
                    break;
                case 4 when commit > 0:
                    log.Snapshot((ulong)commit, terms[commit]);
                    break;
                default:
                    terms[++last] = term;
                    log.Entry((ulong)last, term, Bytes(random));
                    break;
            }
            moments.Add(Read(log.Files));
        }
        return (log.Files, moments, Read(log.Files));
    }

    private static byte[] Bytes(Random random)
    {
        byte[] bytes = new byte[random.Next(5) == 0 ? random.Next(3000) : random.Next(40)];
        if (random.Next(4) > 0)
            random.NextBytes(bytes);
        return bytes;
    }

    private static List<KeyValuePair<string, byte[]>> Damage(IReadOnlyList<KeyValuePair<string, byte[]>> right, Random random)
    {
        List<KeyValuePair<string, byte[]>> wrong = [.. right.Select(static file => KeyValuePair.Create(file.Key, (byte[])[.. file.Value]))];
        int hit = random.Next(wrong.Count);
        (string name, byte[] bytes) = wrong[hit];
        switch (random.Next(6))
        {
            case 0:
                wrong[hit] = KeyValuePair.Create(name, bytes[..random.Next(bytes.Length)]);
                break;
            case 1:
                wrong.RemoveAt(hit);
                break;
            case 2:
                bytes.AsSpan(random.Next(bytes.Length / 512) * 512, Math.Min(512, bytes.Length)).Clear();
                break;
            case 3:
                wrong[hit] = KeyValuePair.Create(name, right[random.Next(right.Count)].Value);
                break;
            case 4:
                random.NextBytes(bytes.AsSpan(random.Next(bytes.Length))[..1]);
                break;
            default:
                bytes[random.Next(bytes.Length)] ^= (byte)(1 << random.Next(8));
                break;
        }
        return wrong;
    }

    /// <summary>
    /// Formats a WAL as text: its IDs, hard state, newest snapshot, last index and the entries after that snapshot.
    /// </summary>
    private static string Read(IReadOnlyList<KeyValuePair<string, byte[]>> files)
    {
        var disk = new SimDisk();
        disk.CreateDirectory(Directory);
        foreach ((string name, byte[] bytes) in files)
            disk.Put($"{Directory}/{name}", bytes);
        var reader = new EtcdWalReader(disk, Directory);
        EtcdWalSummary summary = reader.Summarize();
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"{summary.Metadata.MemberId}/{summary.Metadata.ClusterId} {summary.HardState.Term}/{summary.HardState.Vote}/{summary.HardState.Commit} ");
        // Omit earlier snapshots, because etcd eventually deletes the oldest files.
        text.Append(CultureInfo.InvariantCulture, $"({summary.NewestSnapshot.Index},{summary.NewestSnapshot.Term}) {summary.LastEntry} | ");
        foreach (Entry entry in reader.ReadEntries(summary.NewestSnapshot, static (_, _, _) => true))
            text.Append(CultureInfo.InvariantCulture, $"{entry.Index}@{entry.Term}:{Convert.ToHexStringLower(entry.Data.Span)}");
        return text.ToString();
    }
}
