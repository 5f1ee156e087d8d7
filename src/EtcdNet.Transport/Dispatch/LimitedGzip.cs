using System.IO.Compression;
using Grpc.Core;
using Grpc.Net.Compression;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Decompresses gzip requests up to the message size limit. Grpc.AspNetCore checks only the compressed size, and a
/// small message can expand to gigabytes.
/// </summary>
internal sealed class LimitedGzip(int maxSize) : ICompressionProvider
{
    public string EncodingName => "gzip";

    public Stream CreateCompressionStream(Stream stream, CompressionLevel? compressionLevel) =>
        throw new NotSupportedException("responses are not compressed");

    public Stream CreateDecompressionStream(Stream stream) => new Unpacked(stream, maxSize);

    private sealed class Unpacked(Stream packed, int maxSize) : GZipStream(packed, CompressionMode.Decompress)
    {
        private int _length;

        // CopyTo below calls this overload, and no other overload is used.
        public override int Read(byte[] array, int offset, int count)
        {
            try
            {
                // One byte beyond the limit is enough to detect an oversized message.
                int read = base.Read(array, offset, (int)Math.Min(count, maxSize + 1L - _length));
                _length += read;
                return _length <= maxSize ? read : throw TooLarge();
            }
            catch (InvalidDataException error)
            {
                throw new RpcException(new Status(StatusCode.Internal, "grpc: failed to decompress the received message: " + error.Message, error));
            }
        }

        // GZipStream's own CopyTo bypasses Read.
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
