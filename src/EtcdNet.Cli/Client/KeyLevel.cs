using EtcdNet.Client;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Reads the folders and keys directly below a prefix in pages. If the member lacks the Inspection service, as etcd
/// does, the client groups the keys itself, which needs read permission for the whole prefix.
/// </summary>
internal sealed class KeyLevel(ClusterClient client, ByteString prefix)
{
    private const int PageEntries = 1000;

    private readonly ByteString _end = RangePages.EndOf(prefix.Span);
    private BrowseEntry _last = new();
    private long _pageKeys = PageEntries;
    private bool _canBrowse = true;

    /// <summary>Returns the entries after those of the previous call. A call that fails can be repeated.</summary>
    public async Task<BrowseResponse> NextAsync()
    {
        BrowseResponse page = await BrowseAsync().ConfigureAwait(false) ?? await ScanAsync().ConfigureAwait(false);
        _last = page.Entries.LastOrDefault(_last);
        return page;
    }

    private async Task<BrowseResponse?> BrowseAsync()
    {
        var request = new BrowseRequest
        {
            Prefix = prefix, After = _last.Name, AfterIsFolder = _last.IsFolder, Limit = PageEntries,
        };
        try
        {
            return _canBrowse ? await client.ReadAsync(EtcdMethods.Browse, request).ConfigureAwait(false) : null;
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
        {
            _canBrowse = false;
            return null;
        }
    }

    private async Task<BrowseResponse> ScanAsync()
    {
        ByteString start = _last.IsFolder ? RangePages.EndOf(_last.Name.Span)
            : _last.Name.IsEmpty && !prefix.IsEmpty ? prefix
            : ByteString.CopyFrom((byte[])[.. _last.Name.Span, 0]);
        var request = new RangeRequest { Key = start, RangeEnd = _end, KeysOnly = true, Limit = _pageKeys };
        RangeResponse keys = await RangePages.NextAsync(RangeAsync, request).ConfigureAwait(false);
        _pageKeys = request.Limit;
        var page = new BrowseResponse { Revision = keys.Header.Revision, More = keys.More };
        foreach (KeyValue pair in keys.Kvs)
            Add(page, pair);
        if (keys.More && page.Entries[^1] is { IsFolder: true } folder)
        {
            // The rest of the last folder is counted, not read.
            var rest = new RangeRequest
            {
                Key = request.Key, RangeEnd = RangePages.EndOf(folder.Name.Span), CountOnly = true,
                Revision = page.Revision,
            };
            long count = (await RangeAsync(rest).ConfigureAwait(false)).Count;
            folder.Keys += count;
            page.More = keys.Count > keys.Kvs.Count + count;
        }
        return page;
    }

    private void Add(BrowseResponse page, KeyValue pair)
    {
        int slash = pair.Key.Span[prefix.Length..].IndexOf((byte)'/');
        ReadOnlySpan<byte> folder = pair.Key.Span[..(prefix.Length + slash + 1)];
        if (slash < 0)
            page.Entries.Add(new BrowseEntry { Name = pair.Key, ModRevision = pair.ModRevision });
        else if (page.Entries is [.., { IsFolder: true } last] && folder.SequenceEqual(last.Name.Span))
            last.Keys++;
        else
            page.Entries.Add(new BrowseEntry { Name = ByteString.CopyFrom(folder), IsFolder = true, Keys = 1 });
    }

    private Task<RangeResponse> RangeAsync(RangeRequest request) => client.ReadAsync(EtcdMethods.Range, request);
}
