using System.Diagnostics;
using System.Net.Security;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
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

    private static readonly TimeSpan s_checkTimeout = TimeSpan.FromSeconds(10);

    // The member's revision just before the transfer. It is read only for KeepsNewerFile.
    private long _revision;

    /// <summary>Receives the progress; may be null.</summary>
    public ProgressMeter? Progress { get; init; }

    /// <summary>The TLS settings, if the caller has already read the files.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>Whether to compress the snapshot with gzip.</summary>
    public bool Compress { get; init; }

    /// <summary>Whether a quorum must confirm that the member has all acknowledged writes.</summary>
    public bool NeedsQuorum { get; init; }

    /// <summary>Whether an existing file with a higher revision is renamed instead of overwritten.</summary>
    public bool KeepsNewerFile { get; init; }

    /// <summary>Streams the snapshot. If this fails, the output is incomplete and cannot be restored.</summary>
    /// <param name="write">Writes to the output.</param>
    /// <param name="timeout">The time limit of the transfer; null for none.</param>
    /// <exception cref="IOException">The call or the output failed.</exception>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public async Task StreamAsync(Action<ReadOnlyMemory<byte>> write, TimeSpan? timeout)
    {
        using var writer = new VerifiedSnapshotWriter(write, Compress);
        await FetchAsync(writer.Append, timeout).ConfigureAwait(false);
        writer.Complete();
    }

    /// <summary>Saves the snapshot. An existing file is replaced only on success.</summary>
    /// <param name="path">The destination file.</param>
    /// <param name="timeout">The time limit of the transfer; null for none.</param>
    /// <exception cref="IOException">The call or a disk operation failed.</exception>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public async Task SaveAsync(string path, TimeSpan? timeout)
    {
        string part = Path.GetFullPath(path) + UnfinishedSuffix;
        if (Directory.Exists(path))
            throw new IOException($"{path} is a directory; name a file in it");
        // This comes first, so that its temporary file and the download do not need space at the same time.
        long earlier = KeepsNewerFile ? ReadEarlierRevision(path) : 0;
        var disk = FileDisk.Create();
        IDiskFile file = disk.Open(part, DiskOpenMode.Create);
        try
        {
            using (file)
            {
                log.With(("path", path + UnfinishedSuffix)).Information("created temporary db file");
                await WriteAsync(file, timeout).ConfigureAwait(false);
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
            if (earlier > _revision)
            {
                log.With(("path", EarlierSnapshot.Keep(path, earlier)), ("revision", earlier), ("saved", _revision))
                    .Warning("kept the earlier file under another name, because it has a higher revision");
            }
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

    private Task WriteAsync(IDiskFile file, TimeSpan? timeout)
    {
        long offset = 0, synced = 0;
        return Compress ? StreamAsync(Append, timeout) : FetchAsync(chunk => Append(chunk.Memory), timeout);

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

    private long ReadEarlierRevision(string path)
    {
        try
        {
            return EarlierSnapshot.RevisionOf(path, Progress);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (!NeedsQuorum)
            {
                throw new IOException(
                    $"cannot check whether {path} is newer: {error.Message}\nMove or delete it, or name another file");
            }
            // A lasting cause, such as too little space to decompress the file, must not stop all further backups.
            log.With(("path", path), ("error", error.Message))
                .Warning("cannot read the earlier file's revision; replacing it");
            return 0;
        }
    }

    // These calls use the connection of the transfer, so that a load balancer cannot send them to another member.
    private async Task PrepareAsync(ClientConnection connection, SslClientAuthenticationOptions tls)
    {
        await connection.AuthenticateAsync(CancellationToken.None).ConfigureAwait(false);
        if (NeedsQuorum && await FindDoubtAsync(connection, tls).ConfigureAwait(false) is { } doubt)
        {
            throw new IOException($"{endpoint}: no quorum confirmed that this member has all acknowledged writes: "
                + $"{doubt}\nUse another member, or add --consistency=s to save data that may be outdated");
        }
        if (KeepsNewerFile)
        {
            StatusResponse status =
                await connection.CallAsync(EtcdMethods.Status, new(), default).ConfigureAwait(false);
            _revision = status.Header.Revision;
        }
    }

    /// <summary>Makes the member catch up with a linearizable read. Returns why that failed, or null.</summary>
    private async Task<string?> FindDoubtAsync(ClientConnection connection, SslClientAuthenticationOptions tls)
    {
        try
        {
            await HealthCheck.ReadAsync(connection, CancellationToken.None).ConfigureAwait(false);
            return null;
        }
        catch (RpcException error) when (error.Status.Detail == EtcdError.NotSupportedForLearner.Message)
        {
            // A learner makes such a read only for its health check.
            const string Check = "/readyz/linearizable_read";
            using var limit = new CancellationTokenSource(s_checkTimeout);
            return await HttpProbe.AskAsync(endpoint, tls, Check, static (_, body) => body == "ok\n", limit.Token)
                .ConfigureAwait(false) ? null : $"it is a learner, and {Check} failed";
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.DeadlineExceeded)
        {
            return "no response in time";
        }
        catch (RpcException error) when (error.Status.DebugException is null && !NeedsCredentials(error))
        {
            return ClientFailure.Explain(error, endpoint, options);
        }

        static bool NeedsCredentials(RpcException error) =>
            error.StatusCode is StatusCode.PermissionDenied or StatusCode.Unauthenticated or StatusCode.InvalidArgument;
    }

    private async Task FetchAsync(Action<ByteString> write, TimeSpan? timeout)
    {
        long started = Stopwatch.GetTimestamp();
        (long bytes, string version) = (0, "");
        try
        {
            SslClientAuthenticationOptions tls = Tls ?? ClientTls.Load(options);
            using var connection = new ClientConnection(endpoint, new CommandSettings(options), tls);
            await PrepareAsync(connection, tls).ConfigureAwait(false);
            log.With(("endpoint", endpoint.Text)).Information("fetching snapshot");
            using var limit = new CallTimeout(
                timeout - Stopwatch.GetElapsedTime(started), TimeProvider.System, CancellationToken.None);
            using AsyncServerStreamingCall<SnapshotResponse> call = connection.Calls.AsyncServerStreamingCall(
                EtcdMethods.Snapshot, null, limit.Options(connection.Headers), new SnapshotRequest());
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
