using EtcdNet.Cli.Client;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Snapshots;

/// <summary>Tests the output of <c>snapshot save -</c>.</summary>
public sealed class VerifiedSnapshotWriterTests
{
    [Theory]
    [InlineData(false, 7)]
    [InlineData(false, 32_768)]
    [InlineData(true, 1000)]
    public void A_complete_transfer_can_be_restored(bool compress, int chunkBytes)
    {
        using var output = new MemoryStream();
        Transfer(SampleSnapshot.Saved, output, compress, chunkBytes);
        Assert.Equal(compress, !output.ToArray().AsSpan().SequenceEqual(SampleSnapshot.Saved));
        using SnapshotFile file = Open(output);
        file.VerifyChecksum();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_damaged_transfer_cannot_be_opened_even_without_the_hash_check(bool compress)
    {
        byte[] damaged = [.. SampleSnapshot.Saved];
        damaged[^100]++;
        using var output = new MemoryStream();
        Assert.Throws<InvalidDataException>(() => Transfer(damaged, output, compress, 1000));
        Assert.Throws<InvalidDataException>(() => Open(output));
    }

    private static SnapshotFile Open(MemoryStream output) =>
        SnapshotInput.Open(new MemoryStream(output.ToArray()), "-", Path.GetTempPath());

    private static void Transfer(byte[] snapshot, MemoryStream output, bool compress, int chunkBytes)
    {
        using var writer = new VerifiedSnapshotWriter(bytes => output.Write(bytes.Span), compress);
        foreach (byte[] chunk in snapshot.Chunk(chunkBytes))
            writer.Append(ByteString.CopyFrom(chunk));
        writer.Complete();
    }
}
