using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using EtcdNet.Epoll.Protocol;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>Tests input whose pipe segments end at arbitrary offsets.</summary>
public sealed class SegmentTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_call_is_answered_wherever_the_blocks_end(bool isLastBlockLate)
    {
        int[] cuts = [];
        await using var host = await EchoHost.StartAsync(null, new GrpcEndpoint
        {
            Address = new IPEndPoint(IPAddress.Loopback, 0),
            Serves = GrpcEndpointServes.Grpc,
            Secure = listen => listen.Use(next => connection =>
            {
                var input = new CutReader(connection.Transport.Input, () => Interlocked.Exchange(ref cuts, []), isLastBlockLate);
                connection.Transport = new Transport(input, connection.Transport.Output);
                return next(connection);
            }),
        });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        // Grant enough window for all responses.
        await client.SendAsync(new Frame(Frame.WindowUpdate, 0, 0, [0x10, 0, 0, 0]));
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, "a", huffman: false, representation: 0x01);
        byte[] body = RawHttp2.RangeBody("a");
        int stream = 1;

        async Task<string> CallAsync()
        {
            stream += 2;
            await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders, stream, block), new Frame(Frame.Data, Frame.EndStream, stream, body));
            return (await client.ReadRangeAsync(stream)).ToString();
        }

        string expected = await CallAsync();
        int size = (2 * FrameHeader.Size) + block.Length + body.Length;
        for (int first = 0; first <= size; first++)
        {
            for (int second = first; second <= size; second++)
            {
                Volatile.Write(ref cuts, [first, second]);
                Assert.Equal(expected, await CallAsync());
            }
        }
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public Segment(Segment? before, ReadOnlyMemory<byte> bytes)
        {
            Memory = bytes;
            if (before is not null)
                (before.Next, RunningIndex) = (this, before.RunningIndex + before.Memory.Length);
        }
    }

    /// <summary>
    /// Splits the input into segments, possibly empty, at the given offsets. A late segment appears in the next read.
    /// </summary>
    private sealed class CutReader(PipeReader input, Func<int[]> takeCuts, bool isLastBlockLate) : PipeReader
    {
        private ReadOnlySequence<byte> _read;
        private ReadOnlySequence<byte> _shown;

        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            ReadResult read = await input.ReadAsync(cancellationToken);
            _read = read.Buffer;
            byte[] bytes = _read.ToArray();
            Segment? first = null, last = null;
            int from = 0;
            int[] cuts = [.. takeCuts().Where(cut => cut <= bytes.Length)];
            foreach (int to in isLastBlockLate && cuts.Length > 0 ? cuts : [.. cuts, bytes.Length])
            {
                last = new Segment(last, bytes.AsMemory(from..to));
                (first, from) = (first ?? last, to);
            }
            _shown = new ReadOnlySequence<byte>(first!, 0, last!, last!.Memory.Length);
            return new ReadResult(_shown, read.IsCanceled, read.IsCompleted);
        }

        public override bool TryRead(out ReadResult result) => throw new NotSupportedException();

        public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            input.AdvanceTo(_read.GetPosition(_shown.GetOffset(consumed)), _read.GetPosition(_shown.GetOffset(examined)));

        public override void CancelPendingRead() => input.CancelPendingRead();

        public override void Complete(Exception? exception = null) => input.Complete(exception);
    }
}
