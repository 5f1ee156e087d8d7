using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.Storage.Progress;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Undo;

/// <summary>Reads the keys with a prefix in order, in pages of bounded size.</summary>
internal static class KeyScan
{
    /// <summary>The largest accepted response. A larger one is requested again in parts.</summary>
    public const int ResponseBytesMax = 32 << 20;

    // Pages are large because etcd counts all remaining keys for each of them.
    private const long PageBytes = 2 << 20;
    private const long PageKeysMax = 10_000;

    /// <summary>Returns the request for the first key with a prefix.</summary>
    public static RangeRequest First(ByteString prefix, long revision) => new()
    {
        Key = prefix.IsEmpty ? ByteString.CopyFromUtf8("\0") : prefix,
        RangeEnd = ByteString.CopyFrom(KeySelection.EndOf(prefix.Span) ?? [0]),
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
        while (true)
        {
            RangeResponse page;
            try
            {
                page = await range(request).ConfigureAwait(false);
            }
            catch (ClientCallException error) when (
                error.StatusCode == StatusCode.ResourceExhausted && request.Limit > 1)
            {
                request.Limit = Math.Max(1, request.Limit / 16);
                continue;
            }
            int bytes = page.CalculateSize();
            progress.Add(bytes);
            foreach (KeyValue pair in page.Kvs)
                yield return pair;
            if (!page.More)
                yield break;
            byte[] next = [.. page.Kvs[^1].Key.Span, 0];
            request.Key = ByteString.CopyFrom(next);
            request.Limit = Math.Clamp(request.Limit * PageBytes / bytes, 1, Math.Min(PageKeysMax, request.Limit * 4));
        }
    }
}
