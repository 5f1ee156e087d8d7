using System.Net;
using System.Net.Http.Headers;
using Amazon.S3;
using Amazon.S3.Model;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Reads an object, and resumes where the transfer breaks off or stalls. The SDK retries a request only until the
/// response begins.
/// </summary>
internal sealed class ObjectDownload(S3Connection connection, string name, TimeProvider time) : IDisposable
{
    // The seconds to wait before each consecutive attempt to resume. Progress starts the sequence again.
    private static readonly int[] s_delays = [0, 1, 2, 4, 8];

    private GetObjectResponse? _response;
    private (string? Tag, long? Length)? _version;

    // The bytes returned so far, and the position of the response, which is lower if the store ignored the range.
    private long _delivered;
    private long _position;

    /// <summary>Reads the next bytes. Returns 0 at the end of the object.</summary>
    /// <exception cref="IOException">The object cannot be opened, or all attempts to resume failed.</exception>
    public async Task<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        for (int failures = 0; ; failures++)
        {
            try
            {
                return await ReadOnceAsync(buffer, cancellation).ConfigureAwait(false);
            }
            catch (IOException) when (_version is not null && failures < s_delays.Length)
            {
                Dispose();
                await Task.Delay(TimeSpan.FromSeconds(s_delays[failures]), time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Closes the current response.</summary>
    public void Dispose()
    {
        _response?.Dispose();
        _response = null;
    }

    private async Task<int> ReadOnceAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        if (_delivered == _version?.Length)
            return 0;
        if (_response is null)
        {
            _response = await connection.RunAsync("read", OpenAsync, cancellation).ConfigureAwait(false);
            if (_response is null)
                return 0;
            Locate(_response);
        }
        while (true)
        {
            long skip = _delivered - _position;
            int length = skip > 0 ? (int)Math.Min(skip, buffer.Length) : buffer.Length;
            int read = await ReceiveAsync(_response.ResponseStream, buffer[..length], cancellation)
                .ConfigureAwait(false);
            if (read == 0 && (skip > 0 || _position < _version?.Length))
                throw Failure($"the download of {name} ended after {_position} bytes");
            _position += read;
            if (skip > 0)
                continue;
            _delivered = _position;
            return read;
        }
    }

    /// <summary>Requests the rest of the object. Returns null if nothing is left, as in an empty object.</summary>
    private async Task<GetObjectResponse?> OpenAsync(AmazonS3Client client, CancellationToken cancellation)
    {
        // Always request a byte range. Otherwise the SDK checks the data against the ETag as an MD5 hash, which it is
        // not in all stores. Backups have their own checksums.
        var request = new GetObjectRequest
        {
            BucketName = connection.Bucket,
            Key = connection.Prefix + name,
            ByteRange = new ByteRange($"bytes={_delivered}-"),
        };
        try
        {
            return await client.GetObjectAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error)
            when (error.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable && _version?.Length is null)
        {
            return null;
        }
    }

    /// <summary>Finds where a response begins, and checks that it continues the same object.</summary>
    private void Locate(GetObjectResponse response)
    {
        _ = ContentRangeHeaderValue.TryParse(response.ContentRange, out ContentRangeHeaderValue? range);
        long? length = range is null && response.ContentLength > 0 ? response.ContentLength : range?.Length;
        _position = range?.From ?? 0;
        _version ??= (response.ETag, length);
        if (_version != (response.ETag, length) || _position > _delivered)
            throw Failure($"{name} changed during its download");
    }

    private async Task<int> ReceiveAsync(Stream content, Memory<byte> buffer, CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(S3Connection.ResponseTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            return await content.ReadAsync(buffer, either.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            throw timeout.IsCancellationRequested
                ? Failure($"no data received for {S3Connection.ResponseTimeout.TotalSeconds} seconds")
                : connection.Failure("read", error);
        }
    }

    private IOException Failure(string reason) => connection.Failure("read", new IOException(reason));
}
