using System.IO.Compression;
using Grpc.Core;
using Grpc.Net.Compression;

namespace EtcdNet.Grpc.Hosting;

/// <summary>gzip for requests, up to the limit of a message: the package judges the packed size only, and a small message can unpack to gigabytes.</summary>
internal sealed class LimitedGzip(int maxSize) : ICompressionProvider
{
    public string EncodingName => "gzip";

    public Stream CreateCompressionStream(Stream stream, CompressionLevel? compressionLevel) =>
        throw new NotSupportedException("responses are not compressed");

    public Stream CreateDecompressionStream(Stream stream) => new Unpacked(stream, maxSize);

    private sealed class Unpacked(Stream packed, int maxSize) : GZipStream(packed, CompressionMode.Decompress)
    {
        private int _length;

        // The one that CopyTo below calls, and nobody calls another one.
        public override int Read(byte[] array, int offset, int count)
        {
            try
            {
                // One byte more than allowed is enough to know.
                int read = base.Read(array, offset, (int)Math.Min(count, maxSize + 1L - _length));
                _length += read;
                return _length <= maxSize ? read : throw TooLarge();
            }
            catch (InvalidDataException error)
            {
                throw new RpcException(new Status(StatusCode.Internal, "grpc: failed to decompress the received message: " + error.Message, error));
            }
        }

        // GZipStream has a way of its own that passes by Read.
        public override void CopyTo(Stream destination, int bufferSize)
        {
            byte[] buffer = new byte[bufferSize];
            for (int read = Read(buffer, 0, bufferSize); read > 0; read = Read(buffer, 0, bufferSize))
                destination.Write(buffer, 0, read);
        }

        private RpcException TooLarge()
        {
            string text = $"grpc: received message after decompression larger than max ({_length} vs. {maxSize})";
            return new RpcException(new Status(StatusCode.ResourceExhausted, text, new InvalidOperationException(text)));
        }
    }
}
