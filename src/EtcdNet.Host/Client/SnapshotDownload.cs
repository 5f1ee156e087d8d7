using System.Diagnostics;
using EtcdNet.Host.Configuration;
using EtcdNet.Host.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using Grpc.Core;
using Serilog;

namespace EtcdNet.Host.Client;

/// <summary>Saves the data of a running member in a file, which gets its name when it is whole and proven.</summary>
/// <param name="endpoint">The member.</param>
/// <param name="options">How to reach it.</param>
/// <param name="log">Told of each step, in the words of etcdctl.</param>
internal sealed class SnapshotDownload(EtcdUrl endpoint, ClientOptions options, ILogger log)
{
    private const string UnfinishedSuffix = ".part";

    private static readonly Method<SnapshotRequest, SnapshotResponse> s_snapshot =
        ClientConnection.Define<SnapshotRequest, SnapshotResponse>(MethodType.ServerStreaming, "etcdserverpb.Maintenance", "Snapshot");

    /// <summary>Saves it. A file of that name is replaced at the end, and stays as it is when something fails.</summary>
    /// <param name="path">The file.</param>
    /// <param name="deadline">When it has to be over; null: it takes as long as it takes.</param>
    /// <exception cref="IOException">The member or the disk has failed.</exception>
    /// <exception cref="InvalidDataException">What came is not what the member sent.</exception>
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
                await FetchAsync(file, deadline).ConfigureAwait(false);
                file.Sync();
            }
            using (SnapshotFile saved = SnapshotFile.Open(part))
                saved.VerifyChecksum();
            disk.Rename(part, Path.GetFullPath(path));
            disk.SyncDirectory(Path.GetDirectoryName(part)!);
            log.With(("path", path)).Information("saved");
        }
        catch
        {
            // A failure has ended the use of the other disk.
            FileDisk.Create().Delete(part);
            throw;
        }
    }

    private async Task FetchAsync(IDiskFile file, DateTime? deadline)
    {
        long started = Stopwatch.GetTimestamp();
        (long bytes, string version) = (0, "");
        try
        {
            using var connection = new ClientConnection(endpoint, options, ClientTls.Load(options));
            await connection.AuthenticateAsync(CancellationToken.None).ConfigureAwait(false);
            log.With(("endpoint", endpoint.Text)).Information("fetching snapshot");
            using AsyncServerStreamingCall<SnapshotResponse> call = connection.Calls.AsyncServerStreamingCall(s_snapshot, null, new CallOptions(connection.Headers, deadline), new SnapshotRequest());
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                SnapshotResponse piece = call.ResponseStream.Current;
                file.Write(bytes, piece.Blob.Span);
                bytes += piece.Blob.Length;
                if (piece.Version.Length > 0)
                    version = piece.Version;
            }
        }
        catch (RpcException error)
        {
            throw new IOException(ClientFailure.Describe(error, endpoint, options), error);
        }
        log.With(("endpoint", endpoint.Text), ("size", SizeText.Of(bytes)), ("took", Stopwatch.GetElapsedTime(started)), ("etcd-version", version)).Information("fetched snapshot");
    }
}
