using System.Diagnostics;
using System.Net.Security;
using EtcdNet.AspNetCore.Client;
using EtcdNet.AspNetCore.Configuration.Options;
using EtcdNet.AspNetCore.Logging;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using Google.Protobuf;
using Grpc.Core;
using Serilog;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Downloads a snapshot from a running member. The file gets its final name only after it is complete and verified.
/// </summary>
/// <param name="endpoint">The member's endpoint.</param>
/// <param name="options">The client options.</param>
/// <param name="log">Receives the same progress messages that etcdctl logs.</param>
internal sealed class SnapshotDownload(EtcdUrl endpoint, ClientOptions options, ILogger log)
{
    private const string UnfinishedSuffix = ".part";
    private const int ChecksumBytes = 32;

    // One large sync at the end would stall the WAL of a member on the same disk.
    private const long BytesPerSync = 8 << 20;

    /// <summary>Receives the progress; may be null.</summary>
    public ProgressMeter? Progress { get; init; }

    /// <summary>The TLS settings, if the caller has already read the files.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>Whether to compress the snapshot with gzip.</summary>
    public bool Compress { get; init; }

    /// <summary>Streams the snapshot. If this fails, the output is incomplete and cannot be restored.</summary>
    /// <param name="write">Writes to the output.</param>
    /// <param name="deadline">The deadline of the transfer; null for none.</param>
    /// <exception cref="IOException">The call or the output failed.</exception>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public async Task StreamAsync(Action<ReadOnlyMemory<byte>> write, DateTime? deadline)
    {
        using var writer = new VerifiedSnapshotWriter(write, Compress);
        await FetchAsync(writer.Append, deadline).ConfigureAwait(false);
        writer.Complete();
    }

    /// <summary>Saves the snapshot. An existing file is replaced only on success.</summary>
    /// <param name="path">The destination file.</param>
    /// <param name="deadline">The deadline of the transfer; null for none.</param>
    /// <exception cref="IOException">The call or a disk operation failed.</exception>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public async Task SaveAsync(string path, DateTime? deadline)
    {
        string part = Path.GetFullPath(path) + UnfinishedSuffix;
        if (Directory.Exists(path))
            throw new IOException($"{path} is a directory; name a file in it");
        var disk = FileDisk.Create();
        IDiskFile file = disk.Open(part, DiskOpenMode.Create);
        try
        {
            using (file)
            {
                log.With(("path", path + UnfinishedSuffix)).Information("created temporary db file");
                await WriteAsync(file, deadline).ConfigureAwait(false);
                Progress?.Begin("syncing the file");
                file.Sync();
            }
            // A compressed snapshot was verified while it was written.
            if (!Compress)
            {
                using SnapshotFile saved = SnapshotFile.Open(part);
                saved.Progress = Progress;
                saved.VerifyChecksum();
            }
            Progress?.End();
            disk.Rename(part, Path.GetFullPath(path));
            disk.SyncDirectory(Path.GetDirectoryName(part)!);
            log.With(("path", path)).Information("saved");
        }
        catch
        {
            // Delete the partial file with a new FileDisk, because a FileDisk is unusable after one of its operations
            // has failed.
            FileDisk.Create().Delete(part);
            throw;
        }
    }

    private Task WriteAsync(IDiskFile file, DateTime? deadline)
    {
        long offset = 0, synced = 0;
        return Compress ? StreamAsync(Append, deadline) : FetchAsync(chunk => Append(chunk.Memory), deadline);

        void Append(ReadOnlyMemory<byte> bytes)
        {
            file.Write(offset, bytes.Span);
            offset += bytes.Length;
            if (offset - synced < BytesPerSync)
                return;
            file.Sync();
            synced = offset;
        }
    }

    private async Task FetchAsync(Action<ByteString> write, DateTime? deadline)
    {
        long started = Stopwatch.GetTimestamp();
        (long bytes, string version) = (0, "");
        try
        {
            using var connection = new ClientConnection(endpoint, options, Tls ?? ClientTls.Load(options));
            await connection.AuthenticateAsync(CancellationToken.None).ConfigureAwait(false);
            log.With(("endpoint", endpoint.Text)).Information("fetching snapshot");
            using AsyncServerStreamingCall<SnapshotResponse> call = connection.Calls.AsyncServerStreamingCall(
                EtcdMethods.Snapshot, null, new CallOptions(connection.Headers, deadline), new SnapshotRequest());
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                SnapshotResponse piece = call.ResponseStream.Current;
                // The remaining bytes do not include the checksum that follows the database.
                if (bytes == 0)
                    Progress?.Begin("downloading", piece.Blob.Length + (long)piece.RemainingBytes + ChecksumBytes);
                write(piece.Blob);
                bytes += piece.Blob.Length;
                Progress?.Report(bytes);
                if (piece.Version.Length > 0)
                    version = piece.Version;
            }
        }
        catch (RpcException error)
        {
            throw new IOException(ClientFailure.Describe(error, endpoint, options), error);
        }
        log.With(
            ("endpoint", endpoint.Text), ("size", ByteSize.Text(bytes)), ("took", Stopwatch.GetElapsedTime(started)),
            ("etcd-version", version)).Information("fetched snapshot");
    }
}
