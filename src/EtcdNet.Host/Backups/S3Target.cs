using System.Buffers;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Host.Backups.S3;
using EtcdNet.Host.Configuration;
using EtcdNet.Server.Backups;

namespace EtcdNet.Host.Backups;

/// <summary>
/// Backups in a bucket of Amazon S3, or of a store that speaks its protocol. A file is sent in parts while it is made, so nothing of it is
/// on a disk here; it exists when the last part is there. Who may write is told by the usual variables, files and roles of AWS.
/// </summary>
internal sealed class S3Target : IBackupTarget
{
    // S3 takes at most 10,000 parts, each but the last of at least 5 MiB.
    private const long PartsMax = 9_000;
    private const long PartBytesMin = 8 << 20;
    private const int PieceBytes = 1 << 20;

    private readonly TimeProvider _time;
    private readonly AwsKeySource _keys;
    private readonly S3Client _client;
    private readonly string _prefix;

    /// <param name="options">Bucket, endpoint and region.</param>
    /// <param name="environment">Reads a variable of the environment; null: that of this process.</param>
    /// <param name="time">The clock; null: that of the system.</param>
    public S3Target(S3Options options, Func<string, string?>? environment = null, TimeProvider? time = null)
    {
        _time = time ?? TimeProvider.System;
        _prefix = options.Prefix;
        Location = $"s3://{options.Bucket}/{_prefix}";
        environment ??= Environment.GetEnvironmentVariable;
        _keys = new AwsKeySource(environment, _time);
        _client = new S3Client(options, _keys.FindAsync, environment, _time);
    }

    /// <inheritdoc/>
    public string Location { get; }

    /// <inheritdoc/>
    public string Kind => "s3";

    /// <inheritdoc/>
    public void Dispose()
    {
        _client.Dispose();
        _keys.Dispose();
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellation)
    {
        var names = new List<string>();
        var tokens = new HashSet<string>();
        string? next = null;
        do
        {
            var request = new S3Request(HttpMethod.Get, "", [("list-type", "2"), ("prefix", _prefix), .. Continue(next)]);
            string page = await RunAsync("list", () => _client.AskAsync(request, cancellation)).ConfigureAwait(false);
            if (!page.Contains("ListBucket", StringComparison.Ordinal))
                throw new IOException($"cannot list in {Location}: the response is not an S3 listing");
            names.AddRange(XmlText.All(page, "Key").Where(key => key.StartsWith(_prefix, StringComparison.Ordinal))
                .Select(key => key[_prefix.Length..]));
            next = XmlText.First(page, "IsTruncated") == "true" ? XmlText.First(page, "NextContinuationToken") : null;
            if (next is not null && !tokens.Add(next))
                throw new IOException($"cannot list in {Location}: the store repeats a page of the listing");
        }
        while (next is not null);
        return names;
    }

    /// <inheritdoc/>
    public async Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
    {
        string key = _prefix + name;
        string begun = await RunAsync("write", () => _client.AskAsync(new S3Request(HttpMethod.Post, key, ("uploads", "")), cancellation)).ConfigureAwait(false);
        string id = XmlText.First(begun, "UploadId") ?? throw new IOException($"cannot write in {Location}: the store has no uploads in parts");
        return new Upload(this, key, id, (int)Math.Min(Math.Max(PartBytesMin, bytes / PartsMax), Array.MaxLength));
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(string name, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var request = new S3Request(HttpMethod.Get, _prefix + name) { IsForObject = true };
        using HttpResponseMessage found = await RunAsync("read", () => _client.SendAsync(request, cancellation)).ConfigureAwait(false);
        using Stream content = await found.Content.ReadAsStreamAsync(cancellation).ConfigureAwait(false);
        byte[] piece = new byte[PieceBytes];
        while (await RunAsync("read", () => ReadPieceAsync(content, piece, cancellation)).ConfigureAwait(false) is > 0 and int read)
            yield return piece.AsMemory(0, read);
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellation) =>
        RunAsync("delete", () => _client.AskAsync(new S3Request(HttpMethod.Delete, _prefix + name), cancellation));

    private static (string Name, string Value)[] Continue(string? token) => token is null ? [] : [("continuation-token", token)];

    /// <summary>The client's own limit ends with the headers of the answer.</summary>
    private async Task<int> ReadPieceAsync(Stream content, Memory<byte> piece, CancellationToken cancellation)
    {
        using var limit = new CancellationTokenSource(S3Client.Patience, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation);
        try
        {
            return await content.ReadAsync(piece, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException error) when (!cancellation.IsCancellationRequested)
        {
            throw new IOException($"nothing more came in {S3Client.Patience.TotalSeconds} seconds", error);
        }
    }

    private async Task<T> RunAsync<T>(string action, Func<Task<T>> request)
    {
        try
        {
            return await request().ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            string message = $"cannot {action} in {Location}: {error.Message}";
            throw error is S3Fault { IsFull: true }
                ? new DestinationFullException(message, error)
                : new IOException(message, error);
        }
    }

    private sealed class Upload(S3Target target, string key, string id, int partBytes) : IBackupFile
    {
        private readonly byte[] _part = ArrayPool<byte>.Shared.Rent(partBytes);
        private readonly List<string> _parts = [];
        private int _length;
        private bool _isComplete;

        public async Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            while (!bytes.IsEmpty)
            {
                int taken = Math.Min(bytes.Length, partBytes - _length);
                bytes[..taken].CopyTo(_part.AsMemory(_length));
                _length += taken;
                bytes = bytes[taken..];
                if (_length == partBytes)
                    await SendAsync(cancellation).ConfigureAwait(false);
            }
        }

        public async Task CompleteAsync(CancellationToken cancellation)
        {
            if (_length > 0)
                await SendAsync(cancellation).ConfigureAwait(false);
            string list = string.Concat(_parts.Select(static (tag, index) => $"<Part><PartNumber>{index + 1}</PartNumber><ETag>{WebUtility.HtmlEncode(tag)}</ETag></Part>"));
            var request = new S3Request(HttpMethod.Post, key, ("uploadId", id))
            {
                Content = Encoding.UTF8.GetBytes($"<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{list}</CompleteMultipartUpload>"),
            };
            await target.RunAsync("write", () => target._client.AskAsync(request, cancellation)).ConfigureAwait(false);
            _isComplete = true;
        }

        public async ValueTask DisposeAsync()
        {
            ArrayPool<byte>.Shared.Return(_part);
            if (_isComplete)
                return;
            try
            {
                // Parts of an upload that nobody ends are kept, and paid for.
                await target.RunAsync("write", () => target._client.AskAsync(new S3Request(HttpMethod.Delete, key, ("uploadId", id)), CancellationToken.None)).ConfigureAwait(false);
            }
            catch (IOException)
            {
                // A rule of the bucket has to remove it.
            }
        }

        private async Task SendAsync(CancellationToken cancellation)
        {
            var part = new S3Request(HttpMethod.Put, key, ("partNumber", $"{_parts.Count + 1}"), ("uploadId", id)) { Content = _part.AsMemory(0, _length) };
            using HttpResponseMessage sent = await target.RunAsync("write", () => target._client.SendAsync(part, cancellation)).ConfigureAwait(false);
            _parts.Add(sent.Headers.NonValidated.TryGetValues("ETag", out HeaderStringValues tag) ? tag.ToString() : "");
            _length = 0;
        }
    }
}
