using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using EtcdNet.Testing;
using EtcdNet.Transport;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Connections.Kestrel;

namespace EtcdNet.Fuzz.Targets;

/// <summary>
/// The frame filter in front of Kestrel, with a model of Kestrel that fails on the frames for which Kestrel would close
/// the connection because of one stream. The input has the format of <see cref="FrameInput"/>.
/// </summary>
internal sealed class KestrelFilterTarget : IFuzzTarget
{
    public IEnumerable<string> Assemblies => ["EtcdNet.Transport"];

    public IEnumerable<byte[]> Seeds() => FrameInput.Connections();

    public bool Run(byte[] input)
    {
        List<byte[]> parts = Parts.Split(input);
        (byte[] passed, bool isAccepted) = Serve(parts, segmentBytes: 1 << 16);
        Check.That(Serve(parts, segmentBytes: 16).Passed.SequenceEqual(passed), "buffer boundaries change nothing");
        return isAccepted;
    }

    private static (byte[] Passed, bool IsAccepted) Serve(List<byte[]> parts, int segmentBytes)
    {
        bool isAccepted = true;
        using var host = new HostState(new GrpcServerOptions
        {
            MaxConcurrentStreams = 3,
            TimeProvider = new ManualTimeProvider(),
            ProtocolErrorOccurred = error =>
            {
                Check.That(!error.Reason.AsSpan().ContainsAnyExceptInRange(' ', '~'), "reasons are printable");
                isAccepted &= !error.ClosesConnection;
            },
        });
        Pipe input = NewPipe(segmentBytes), output = NewPipe(segmentBytes);
        var connection = new ConnectionState(new GrpcEndpoint { Address = new IPEndPoint(0, 0) }, null);
        var streams = new KestrelStreams(host.StreamsMax, windowBytes: 1000, connection.Account);
        var outgoing = new OutgoingFrames(output.Writer, host, connection, streams);
        var incoming = new IncomingFrames(input.Reader, host, connection, streams, outgoing);
        var kestrel = new KestrelModel(streams, outgoing);
        input.Writer.Write(FrameInput.Preface);
        foreach (byte[] part in parts)
            FrameInput.WritePart(part, input.Writer);
        input.Writer.Complete();

        var passed = new ArrayBufferWriter<byte>();
        for (ReadResult read = default; !read.IsCompleted;)
        {
            Task<ReadResult> reading = incoming.ReadAsync().AsTask();
            Check.That(reading.IsCompleted, "reading pauses only while handlers are pending");
            read = reading.Result;
            byte[] batch = read.Buffer.ToArray();
            incoming.AdvanceTo(read.Buffer.End);
            kestrel.Read(batch.AsSpan(passed.WrittenCount == 0 ? FrameInput.Preface.Length : 0));
            // After a connection error, Kestrel's output is discarded and no longer ends streams.
            Check.That(!isAccepted || streams is { Available: 3, IsFull: false }, "ended streams count for nothing");
            passed.Write(batch);
        }
        incoming.Complete();
        return (passed.WrittenSpan.ToArray(), isAccepted);
    }

    private static Pipe NewPipe(int segmentBytes) =>
        new(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: segmentBytes));
}
