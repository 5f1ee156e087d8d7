using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Amazon.S3.Model;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Uploads a file while it is being written, with one part in memory.</summary>
internal sealed class MultipartUpload : IBackupFile
{
    /// <summary>The size that S3 requires of each part but the last.</summary>
    public const int MinPartBytes = 5 << 20;

    // The part count that the part size is chosen for. It leaves a margin below S3's limit of 10,000 parts.
    private const long MaxParts = 9_000;

    private readonly S3Connection _connection;
    private readonly StaleUploads _stale;
    private readonly string _key;
    private readonly string _id;
    private readonly int _partBytes;
    private readonly List<PartETag> _parts = [];
    private byte[] _buffer;
    private int _length;
    private bool _isComplete;

    private MultipartUpload(S3Connection connection, StaleUploads stale, string key, string id, long bytes)
    {
        _connection = connection;
        _stale = stale;
        _key = key;
        _id = id;
        _partBytes = (int)Math.Clamp(bytes / MaxParts, MinPartBytes, Array.MaxLength);
        // The shared pool would keep an array of this size for each thread.
        _buffer = new byte[Math.Min(bytes, _partBytes)];
    }

    /// <summary>Starts the upload of a file of at most about the given size.</summary>
    public static async Task<MultipartUpload> StartAsync(
        S3Connection connection, StaleUploads stale, string key, long bytes, CancellationToken cancellation)
    {
        stale.Begin(key);
        try
        {
            InitiateMultipartUploadResponse started = await connection.RunAsync(
                "write",
                (client, token) => client.InitiateMultipartUploadAsync(connection.NewUploadRequest(key), token),
                cancellation).ConfigureAwait(false);
            return string.IsNullOrEmpty(started.UploadId)
                ? throw connection.Failure("write", new IOException("the store does not support multipart uploads"))
                : new MultipartUpload(connection, stale, key, started.UploadId, bytes);
        }
        catch
        {
            stale.End(key);
            throw;
        }
    }

    /// <inheritdoc/>
    public async Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        while (!bytes.IsEmpty)
        {
            int taken = Math.Min(bytes.Length, _partBytes - _length);
            // Compression can enlarge a file.
            if (_length + taken > _buffer.Length)
                Array.Resize(ref _buffer, _partBytes);
            bytes[..taken].CopyTo(_buffer.AsMemory(_length));
            _length += taken;
            bytes = bytes[taken..];
            if (_length == _partBytes)
                await SendPartAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async Task CompleteAsync(CancellationToken cancellation)
    {
        if (_length > 0)
            await SendPartAsync(cancellation).ConfigureAwait(false);
        var request = new CompleteMultipartUploadRequest
        {
            BucketName = _connection.Bucket,
            Key = _key,
            UploadId = _id,
            PartETags = _parts,
        };
        await _connection
            .RunAsync("write", (client, token) => client.CompleteMultipartUploadAsync(request, token), cancellation)
            .ConfigureAwait(false);
        _isComplete = true;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        try
        {
            if (!_isComplete)
                await _stale.AbortAsync(_key, _id, CancellationToken.None).ConfigureAwait(false);
        }
        catch (IOException)
        {
            // A later cleanup aborts the upload.
        }
        _stale.End(_key);
    }

    [SuppressMessage("Security", "CA5351", Justification = "Content-MD5 is a checksum that the S3 protocol defines.")]
    private async Task SendPartAsync(CancellationToken cancellation)
    {
        int number = _parts.Count + 1;
        UploadPartResponse sent = await _connection.RunAsync("write", (client, token) =>
        {
            var request = new UploadPartRequest
            {
                BucketName = _connection.Bucket,
                Key = _key,
                UploadId = _id,
                PartNumber = number,
                PartSize = _length,
                InputStream = new MemoryStream(_buffer, 0, _length, writable: false),
                // Buckets with Object Lock require a checksum, and MD5 is the one that every S3-compatible store
                // accepts.
                MD5Digest = Convert.ToBase64String(MD5.HashData(_buffer.AsSpan(0, _length))),
                // Some stores do not decode aws-chunked and would store the framing.
                UseChunkEncoding = false,
            };
            return client.UploadPartAsync(request, token);
        }, cancellation).ConfigureAwait(false);
        _parts.Add(new PartETag(number, sent.ETag));
        _length = 0;
    }
}
