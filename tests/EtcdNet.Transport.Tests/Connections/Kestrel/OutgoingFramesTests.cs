using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Connections.Http2;
using EtcdNet.Transport.Connections.Kestrel;

namespace EtcdNet.Transport.Tests.Connections.Kestrel;

/// <summary>Kestrel's buffered output reaches the writer in pieces that can end within any frame.</summary>
public sealed class OutgoingFramesTests
{
    [Fact]
    public async Task Only_the_flush_pings_are_removed_however_the_output_is_split()
    {
        var random = new Random(TestSeed.Next());
        using var host = new HostState(new GrpcServerOptions());
        var connection = new ConnectionState(new GrpcEndpoint { Address = new IPEndPoint(0, 0) }, null);
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: 16));
        var output = new OutgoingFrames(pipe.Writer, host, connection, new KestrelStreams(1, 1, connection.Account));
        var input = new FrameBatch(default);
        for (int round = 0; round < 300; round++)
        {
            Frame added = WatchedConnection.Cancel((2 * round) + 1);
            output.Send(FrameType.Reset, added.Stream, added.Payload, input);
            var acknowledgement = new Frame(Frame.Ping, Frame.Ack, 0, input.Bytes.Slice(FrameHeader.Size).ToArray());
            input.Clear();
            Frame[] frames =
            [
                acknowledgement, acknowledgement, acknowledgement with { Payload = new byte[8] },
                new(Frame.Data, 0, 1, acknowledgement.Encode()), new(Frame.Data, 0, 1, new byte[random.Next(200)]),
                new(Frame.Settings, Frame.Ack, 0, []), WatchedConnection.WindowUpdate(0, 1),
            ];
            random.Shuffle(frames);

            foreach (byte[] piece in frames.SelectMany(static frame => frame.Encode()).Chunk(random.Next(1, 60)))
                output.Write(piece);
            await output.FlushAsync();

            ReadResult read = await pipe.Reader.ReadAsync();
            Assert.Equal(
                frames.Where(frame => frame != acknowledgement).Append(added).SelectMany(static one => one.Encode()),
                read.Buffer.ToArray());
            pipe.Reader.AdvanceTo(read.Buffer.End);
        }
    }
}
