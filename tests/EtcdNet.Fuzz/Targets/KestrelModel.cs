using System.Buffers;
using EtcdNet.Transport.Connections.Http2;
using EtcdNet.Transport.Connections.Kestrel;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Fuzz.Targets;

/// <summary>Checks the frames that the filter passes to Kestrel. It ends all streams after each batch.</summary>
internal sealed class KestrelModel(KestrelStreams streams, OutgoingFrames output)
{
    private readonly HashSet<int> _receiving = [];
    private readonly List<int> _running = [];
    private readonly ArrayBufferWriter<byte> _block = new();
    private int _lastStream;

    public void Read(ReadOnlySpan<byte> batch)
    {
        while (!batch.IsEmpty)
        {
            FrameHeader header = FrameHeader.ReadChecked(batch);
            Take(header, batch.Slice(FrameHeader.Size, header.Length));
            batch = batch[(FrameHeader.Size + header.Length)..];
        }
        foreach (int stream in _running)
        {
            // Kestrel answers some requests without a handler.
            if (stream % 3 != 0)
            {
                streams.OnHandlerStarted(stream, new FeatureCollection());
                streams.OnHandlerEnded(stream);
            }
            Write(FrameType.Data, FrameFlags.EndStream, stream, []);
            if (_receiving.Remove(stream))
                Write(FrameType.Reset, 0, stream, new byte[4]);
        }
        _running.Clear();
    }

    private void Take(FrameHeader header, ReadOnlySpan<byte> payload)
    {
        switch (header)
        {
            case { Type: FrameType.Headers }:
                Check.That(header.Stream > _lastStream && header.Stream % 2 == 1, "HEADERS opens a new stream");
                _running.Add(_lastStream = header.Stream);
                if (!header.Has(FrameFlags.EndStream))
                    _receiving.Add(header.Stream);
                TakeFragment(header, payload);
                break;
            case { Type: FrameType.Continuation }:
                Check.That(header.Stream == _lastStream && _block.WrittenCount > 0, "CONTINUATION follows HEADERS");
                TakeFragment(header, payload);
                break;
            case { Type: FrameType.Data, Stream: > 0 }:
                Check.That(_receiving.Contains(header.Stream), "DATA is for an open request");
                if (header.Has(FrameFlags.EndStream))
                    _receiving.Remove(header.Stream);
                break;
            case { Type: FrameType.Reset or FrameType.WindowUpdate, Stream: > 0, Length: 4 }:
                Check.That(header.Stream <= _lastStream && header.Stream % 2 == 1, "the stream is not idle");
                if (header.Type == FrameType.Reset)
                    _receiving.Remove(header.Stream);
                break;
            case { Type: FrameType.Ping, Length: 8 }:
                Write(FrameType.Ping, FrameFlags.Ack, 0, payload);
                break;
        }
    }

    private void TakeFragment(FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        _block.Write(fragment);
        if (!header.Has(FrameFlags.EndHeaders))
            return;
        List<(string Name, string Value)>? fields = new ReferenceHpackDecoder().Decode(_block.WrittenSpan.ToArray());
        _block.Clear();
        Check.That(fields is not null, "a block can be decoded without earlier ones");
        List<string> pseudo = [.. fields.Select(static field => field.Name).TakeWhile(static name => name[0] == ':')];
        Check.That(pseudo.Contains(":method") && pseudo.Distinct().Count() == pseudo.Count, "pseudo-headers are valid");
        foreach ((string name, string value) in fields.Skip(pseudo.Count))
        {
            Check.That(name.All(static c => c is > ' ' and <= '~' and not (':' or (>= 'A' and <= 'Z'))), "valid name");
            Check.That(name != "connection" && (name != "te" || value == "trailers"), "no connection-specific field");
        }
        Check.That(!fields.Any(static field => field.Value.AsSpan().ContainsAny("\0\r\n")), "values are valid");
    }

    private void Write(FrameType type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        new FrameHeader(payload.Length, type, flags, stream).Write(output.GetSpan(FrameHeader.Size));
        output.Advance(FrameHeader.Size);
        output.Write(payload);
        Check.That(output.FlushAsync().AsTask().IsCompletedSuccessfully, "the output has room");
    }
}
