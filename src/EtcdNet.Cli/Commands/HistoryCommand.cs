using EtcdNet.Client;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Runtime;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet history</c>.</summary>
internal static class HistoryCommand
{
    // The values of a page are read at the same time.
    private const int PageVersions = 16;
    private const int ShownBytesMax = 48;

    public static Command Definition { get; } = new("history", "KEY", """
        Lists the retained versions and deletions of a key, newest first.
        The table shortens long values; JSON and 'etcdnet get KEY --rev REVISION' have them in full. Needs EtcdNet.
        """, Listing.Flags(), RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        var listing = new Listing(call, "events");
        var request = new KeyHistoryRequest { Key = ArgumentEncoding.BytesOf(call, 0), Limit = PageVersions };
        using ClusterClient client = await ClientCommand.CreatePagingClientAsync(call).ConfigureAwait(false);
        KeyHistoryResponse page;
        Event[] events;
        long? revision = null;
        do
        {
            (page, events) = await Listing.ReadAsync(() => ReadAsync(client, request)).ConfigureAwait(false);
            revision ??= page.Revision;
            request.BeforeRevision = page.Versions.LastOrDefault()?.ModRevision ?? 0;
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
    }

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
        return (page, await Task.WhenAll(page.Versions.Select(EventOfAsync)).ConfigureAwait(false));

        async Task<Event> EventOfAsync(KeyHistoryEntry version)
        {
            if (version.Version == 0)
            {
                var deleted = new KeyValue { Key = request.Key, ModRevision = version.ModRevision };
                return new Event { Type = Event.Types.EventType.Delete, Kv = deleted };
            }
            long revision = Math.Max(version.ModRevision, page.CompactRevision);
            RangeResponse range = await client
                .ReadAsync(EtcdMethods.Range, new() { Key = request.Key, Revision = revision }).ConfigureAwait(false);
            return range.Kvs is [var pair] && pair.ModRevision == version.ModRevision
                ? new Event { Kv = pair }
                : throw new IOException($"revision {revision} has changed; the cluster may have been restored");
        }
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
