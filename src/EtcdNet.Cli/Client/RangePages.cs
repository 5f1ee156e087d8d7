using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Inspection;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>Reads a range of keys in pages of bounded size.</summary>
internal static class RangePages
{
    /// <summary>The largest accepted response. A larger one is requested again in parts.</summary>
    public const int ResponseBytesMax = 32 << 20;

    // Pages are large because etcd counts all remaining keys for each of them.
    private const long PageBytes = 2 << 20;
    private const long PageKeysMax = 10_000;

    /// <summary>Returns the end of the range of all keys with a prefix.</summary>
    public static ByteString EndOf(ReadOnlySpan<byte> prefix) => ByteString.CopyFrom(KeySelection.EndOf(prefix) ?? [0]);

    /// <summary>Reads a page. If there are more, changes the start and the limit of the request for the next.</summary>
    public static async Task<RangeResponse> NextAsync(
        Func<RangeRequest, Task<RangeResponse>> range, RangeRequest request)
    {
        while (true)
        {
            try
            {
                RangeResponse page = await range(request).ConfigureAwait(false);
                if (page.More)
                {
                    byte[] next = [.. page.Kvs[^1].Key.Span, 0];
                    request.Key = ByteString.CopyFrom(next);
                    request.Limit = Math.Clamp(
                        request.Limit * PageBytes / page.CalculateSize(), 1, Math.Min(PageKeysMax, request.Limit * 4));
                }
                return page;
            }
            catch (ClientCallException error) when (
                error.StatusCode == StatusCode.ResourceExhausted && request.Limit > 1)
            {
                request.Limit = Math.Max(1, request.Limit / 16);
            }
        }
    }
}
