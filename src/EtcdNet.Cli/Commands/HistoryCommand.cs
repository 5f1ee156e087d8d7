using EtcdNet.Client;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet history</c>.</summary>
internal static class HistoryCommand
{
    // One transaction reads the values of a page. This many of the largest default size fit in one response.
    private const int PageVersionsMax = 20;
    private const int PageBytes = 2 << 20;
    private const int ShownBytesMax = 48;

    public static Command Definition { get; } = new("history", "KEY", """
        Lists the retained versions and deletions of a key, newest first.
        The table shortens long values; JSON and 'etcdnet get KEY --rev REVISION' have them in full. Needs EtcdNet.
        """, Listing.Flags(), RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        var listing = new Listing(call, "events");
        var request = new KeyHistoryRequest { Key = ArgumentEncoding.BytesOf(call, 0), Limit = PageVersionsMax };
        using ClusterClient client = await ClientCommand.CreatePagingClientAsync(call).ConfigureAwait(false);
        KeyHistoryResponse page;
        Event[] events;
        long? revision = null;
        int versionsMax = PageVersionsMax;
        do
        {
            (page, events) = await Listing.ReadAsync(ReadPageAsync).ConfigureAwait(false);
            revision ??= page.Revision;
            request.BeforeRevision = page.Versions.LastOrDefault()?.ModRevision ?? 0;
            int largest = events.Select(static change => change.Kv.Value.Length).Append(1).Max();
            request.Limit = Math.Clamp(PageBytes / largest, 1, versionsMax);
        }
        while (listing.Add(events, page.More, page.Revision, $"{"VERSION",7}  {"SIZE",7}  VALUE", RowOf));
        long compacted = Math.Max(0, page.CompactRevision);
        listing.End("The key has no retained versions.", ("revision", revision.Value), ("compact_revision", compacted));
        if (!listing.IsJson && !page.More && compacted > 0)
        {
            call.Terminal.ErrorStream.WriteLine($"The history before revision {compacted} is compacted."
                + (request.BeforeRevision is > 0 and var oldest && oldest < compacted
                    ? $" Read the version of revision {oldest} with --rev {compacted}." : ""));
        }
        return 0;

        async Task<(KeyHistoryResponse, Event[])> ReadPageAsync()
        {
            while (true)
            {
                try
                {
                    return await ReadAsync(client, request).ConfigureAwait(false);
                }
                catch (ClientCallException error) when (request.Limit > 1 && IsTooLarge(error))
                {
                    request.Limit = versionsMax = request.Limit / 2;
                }
            }
        }
    }

    // Each operation repeats the key, so a long key can make the request too large.
    private static bool IsTooLarge(ClientCallException error) =>
        (error.StatusCode == StatusCode.ResourceExhausted && !CallErrors.IsThrottled(error))
        || error.Cause?.Status.Detail == EtcdError.TooManyOps.Message
        || error.Cause?.Status.Detail == EtcdError.RequestTooLarge.Message;

    private static async Task<(KeyHistoryResponse, Event[])> ReadAsync(ClusterClient client, KeyHistoryRequest request)
    {
        KeyHistoryResponse page;
        try
        {
            page = await client.ReadAsync(EtcdMethods.KeyHistory, request).ConfigureAwait(false);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
        {
            throw new IOException("this endpoint is etcd or a proxy, which cannot list a key's versions. "
                + "'etcdnet watch KEY --rev REVISION' shows the changes since a retained revision", error);
        }
        RangeRequest[] reads = [.. page.Versions.Where(static version => version.Version != 0).Select(version =>
            new RangeRequest { Key = request.Key, Revision = Math.Max(version.ModRevision, page.CompactRevision) })];
        var ranges = new Queue<RangeResponse>(await ReadAllAsync(client, reads).ConfigureAwait(false));
        return (page, [.. page.Versions.Select(EventOf)]);

        Event EventOf(KeyHistoryEntry version)
        {
            if (version.Version == 0)
            {
                var deleted = new KeyValue { Key = request.Key, ModRevision = version.ModRevision };
                return new Event { Type = Event.Types.EventType.Delete, Kv = deleted };
            }
            return ranges.Dequeue().Kvs is [var pair] && pair.ModRevision == version.ModRevision
                ? new Event { Kv = pair }
                : throw new IOException(
                    $"revision {version.ModRevision} has changed; the cluster may have been restored");
        }
    }

    private static async Task<IEnumerable<RangeResponse>> ReadAllAsync(ClusterClient client, RangeRequest[] reads)
    {
        if (reads.Length <= 1)
            return reads is [var only] ? [await client.ReadAsync(EtcdMethods.Range, only).ConfigureAwait(false)] : [];
        var request = new TxnRequest();
        request.Success.AddRange(reads.Select(static read => new RequestOp { RequestRange = read }));
        TxnResponse response = await client.ReadAsync(EtcdMethods.Txn, request).ConfigureAwait(false);
        return response.Responses.Select(static result => result.ResponseRange);
    }

    private static (string, string) RowOf(Event change) => ($"{change.Kv.ModRevision}", change.Kv.Version == 0
        ? $"{"deleted",7}"
        : $"{change.Kv.Version,7}  {Wording.Size(change.Kv.Value.Length),7}  {Preview(change.Kv.Value)}");

    private static string Preview(ByteString value)
    {
        if (KubernetesValue.Describe(value.Span) is not null)
            return "(Kubernetes value; see get --decode)";
        if (value.Length <= ShownBytesMax)
            return TerminalText.Escape(value.Span);
        // Do not cut before a continuation byte of UTF-8.
        int end = value.Span[..(ShownBytesMax + 1)].LastIndexOfAnyExceptInRange((byte)0x80, (byte)0xbf);
        return TerminalText.Escape(value.Span[..(end > 0 ? end : ShownBytesMax)]) + "...";
    }
}
