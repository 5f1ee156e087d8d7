using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Obtains usage from a member. If the member lacks the Inspection service, as etcd does, the client computes the same
/// figures with Range and Watch requests.
/// </summary>
internal sealed class UsageClient(ClusterClient client, UsageRequest request)
{
    private const int AttemptsMax = 3;
    private const int FirstPageKeys = 16;
    private const int PageKeysMax = 2048;
    private const long PageBytes = 8 << 20;

    private readonly ByteString _start = request.Prefix.IsEmpty ? ByteString.CopyFrom(0) : request.Prefix;
    private readonly ByteString _end = RangePages.EndOf(request.Prefix.Span);

    /// <summary>Asks the member to compute the usage. Returns null if it does not support that.</summary>
    public async Task<UsageResponse?> RequestAsync(TimeSpan? timeout, CancellationToken cancellation)
    {
        try
        {
            return await client.RunAsync(async member =>
            {
                using var limit = new CallTimeout(timeout, TimeProvider.System, cancellation);
                CallOptions settings = limit.Options(member.Headers);
                using var call = member.Calls.AsyncUnaryCall(EtcdMethods.Usage, null, settings, request);
                return (UsageResponse)await call.ResponseAsync.ConfigureAwait(false);
            }, cancellation).ConfigureAwait(false);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
        {
            return null;
        }
    }

    /// <summary>Computes the usage at one revision. It needs read permission for the whole prefix.</summary>
    /// <exception cref="IOException">The history could not be read.</exception>
    public async Task<UsageResponse> ScanAsync(bool withHistory, CancellationToken cancellation)
    {
        for (int attempt = 1; attempt <= AttemptsMax; attempt++)
        {
            var probe = new RangeRequest { Key = _start, RangeEnd = _end, CountOnly = true };
            long revision = (await RangeAsync(probe, cancellation).ConfigureAwait(false)).Header.Revision;
            UsageTable table = withHistory
                ? await client.RunAsync(member => ReadHistoryAsync(member, revision, cancellation), cancellation)
                    .ConfigureAwait(false)
                : new UsageTable(request, revision);
            try
            {
                if (await AddCurrentKeysAsync(table, revision, cancellation).ConfigureAwait(false))
                    return table.Finish(revision);
            }
            catch (ClientCallException error) when (error.Cause?.Status.Detail == EtcdError.Compacted.Message)
            {
                // Start again at a newer revision.
            }
        }
        throw new IOException($"the history was compacted or incomplete in {AttemptsMax} scans; "
            + "use --skip-history, a longer prefix or --snapshot");
    }

    private async Task<UsageTable> ReadHistoryAsync(
        ClientConnection connection, long revision, CancellationToken cancellation)
    {
        // The only way to learn the compact revision is a watch that starts before it.
        var table = new UsageTable(request, 0);
        while (Math.Max(1, table.CompactRevision) < revision)
        {
            var replay = new HistoryReplay(connection, _start, _end, revision);
            long compacted = await replay.RunAsync(table, cancellation).ConfigureAwait(false);
            if (compacted == 0)
                break;
            table = new UsageTable(request, Math.Max(compacted, table.CompactRevision + 1));
        }
        return table;
    }

    /// <summary>
    /// Adds the keys that have not changed since the compact revision. Returns false if the table lacks the latest
    /// change of any other key.
    /// </summary>
    private async Task<bool> AddCurrentKeysAsync(UsageTable table, long revision, CancellationToken cancellation)
    {
        var range = new RangeRequest { Key = _start, RangeEnd = _end, Revision = revision, Limit = FirstPageKeys };
        while (true)
        {
            RangeResponse page = await RangeAsync(range, cancellation).ConfigureAwait(false);
            foreach (KeyValue pair in page.Kvs)
            {
                if (pair.ModRevision <= table.CompactRevision)
                    table.Add(pair, pair.ModRevision, isDeletion: false);
                else if (table.LastRevisionOf(pair.Key) != pair.ModRevision)
                    return false;
            }
            if (page.More && page.Kvs.Count > 0)
                Advance(range, page);
            else if (range.RangeEnd != _end)
                (range.Key, range.RangeEnd) = (range.RangeEnd, _end);
            else
                return true;
        }
    }

    /// <summary>Changes a request to read the keys after a full page.</summary>
    private void Advance(RangeRequest range, RangeResponse page)
    {
        ReadOnlySpan<byte> last = page.Kvs[^1].Key.Span;
        byte[] next = [.. last, 0];
        range.Key = UnsafeByteOperations.UnsafeWrap(next);
        // etcd counts all keys up to the range end for every page, so end the range near the keys just read.
        int shared = last.CommonPrefixLength(page.Kvs[0].Key.Span) - 1;
        range.RangeEnd = shared > request.Prefix.Length ? RangePages.EndOf(last[..shared]) : _end;
        long fitting = PageBytes * page.Kvs.Count / page.CalculateSize();
        range.Limit = Math.Clamp(fitting, 1, Math.Min(range.Limit * 2, PageKeysMax));
    }

    private Task<RangeResponse> RangeAsync(RangeRequest range, CancellationToken cancellation) =>
        client.ReadAsync(EtcdMethods.Range, range, cancellation);
}
