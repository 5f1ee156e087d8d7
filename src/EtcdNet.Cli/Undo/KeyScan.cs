using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Progress;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>Reads the keys with a prefix in order, in pages of bounded size.</summary>
internal static class KeyScan
{
    /// <summary>Returns the request for the first key with a prefix.</summary>
    public static RangeRequest First(ByteString prefix, long revision) => new()
    {
        Key = prefix.IsEmpty ? ByteString.CopyFromUtf8("\0") : prefix,
        RangeEnd = RangePages.EndOf(prefix.Span),
        Revision = revision,
        Limit = 1,
    };

    /// <summary>Whether a prefix has fewer keys at a revision than before it; false if that is unreadable.</summary>
    public static async Task<bool> IsDeletionAsync(
        Func<RangeRequest, Task<RangeResponse>> range, ByteString prefix, long revision)
    {
        try
        {
            return revision > 1 && await CountAsync(revision - 1).ConfigureAwait(false)
                > await CountAsync(revision).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or ClientCallException)
        {
            // The earlier revision may be compacted.
            return false;
        }

        async Task<long> CountAsync(long at) =>
            (await range(new RangeRequest(First(prefix, at)) { CountOnly = true }).ConfigureAwait(false)).Count;
    }

    /// <summary>Returns keys from a file in the form of a scan. A dependency makes LINQ's method ambiguous.</summary>
    public static async IAsyncEnumerable<KeyValue> Of(IEnumerable<KeyValue> pairs)
    {
        foreach (KeyValue pair in pairs)
            yield return pair;
    }

    /// <summary>Reads all keys with a prefix at one revision.</summary>
    public static async IAsyncEnumerable<KeyValue> ReadAsync(
        Func<RangeRequest, Task<RangeResponse>> range, ByteString prefix, long revision, ProgressMeter progress)
    {
        RangeRequest request = First(prefix, revision);
        RangeResponse page;
        do
        {
            page = await RangePages.NextAsync(range, request).ConfigureAwait(false);
            progress.Add(page.CalculateSize());
            foreach (KeyValue pair in page.Kvs)
                yield return pair;
        }
        while (page.More);
    }
}
