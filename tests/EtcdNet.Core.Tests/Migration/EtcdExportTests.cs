using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Migration;

public sealed class EtcdExportTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_unknown_v2_store_is_exported_only_if_it_was_never_used(bool isUsed)
    {
        using var directory = new TempDirectory();
        string data = Directory.CreateDirectory(directory.At("data")).FullName, target = directory.At("exported");
        StateImage image = EtcdOnDisk.NewState(term: 2, keys: 0, 7).Capture();
        SmallState small = SmallState.Parser.ParseFrom(image.SmallState.Span);
        small.V2 = new V2Image { Unknown = true, Used = isUsed };
        var options = new MemberFilesOptions
        {
            Faster = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 },
        };
        DataDirectoryBuilder.Make(
            FileDisk.Create(), data, options, new WalMetadata(7, 9),
            _ => image with { SmallState = small.ToByteArray() }, _ => (new HardState(2, 7, 1), []));

        Exception? error = Record.Exception(() => EtcdExport.Run(data, null, target));

        if (isUsed)
            Assert.Contains("has missed v2 writes", error?.Message, StringComparison.Ordinal);
        else
            Assert.Null(error);
        Assert.Equal(!isUsed, Directory.Exists(target));
    }
}
