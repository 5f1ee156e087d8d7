using System.Buffers.Binary;
using System.Net;
using System.Text;
using EtcdNet.Core.Tests.Scheduling;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Http;

/// <summary>Tests requests that wait in a lane of <see cref="LongWork"/>, through a member's listener.</summary>
public sealed class QueuedResponseTests : StartsInPool, IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly string[] _urls = Array.ConvertAll(FreePorts.Take(2), static port => $"http://127.0.0.1:{port}");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_v2_listing_is_denied_if_its_permission_is_revoked_while_it_waits()
    {
        await using DaemonRun run = Start("--enable-v2", "--bcrypt-cost=4");
        WorkLanes lanes = await LanesAsync(run);
        using var root = new HttpClient { BaseAddress = new Uri(_urls[0]) };
        using var guest = new HttpClient { BaseAddress = root.BaseAddress };
        root.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("root:secret"u8));
        string deep = string.Concat(Enumerable.Repeat("/d", 20));
        for (int i = 0; i < 60; i++)
            await PutAsync(root, $"/v2/keys/tree/{i}{deep}?value=v", "");
        await PutAsync(root, "/v2/auth/users/root", """{"user":"root","password":"secret"}""");
        await PutAsync(root, "/v2/auth/enable", "");

        Task<HttpResponseMessage> listing;
        using (await FullLane.OfAsync(lanes.Heavy))
        {
            listing = guest.GetAsync("/v2/keys/tree?recursive=true");
            await Deadline.UntilAsync(() => lanes.Heavy.Waiting > 0, "the listing is queued");
            await PutAsync(root, "/v2/auth/roles/guest", """{"role":"guest","revoke":{"kv":{"read":["/*"]}}}""");
            await PutAsync(root, "/v2/keys/tree/later?value=secret", "");
        }

        using HttpResponseMessage response = await listing;
        Assert.Equal(HttpStatusCode.Unauthorized, response.StatusCode);
    }

    [Fact]
    public async Task A_large_message_is_serialized_in_a_lane()
    {
        await using DaemonRun run = Start();
        WorkLanes lanes = await LanesAsync(run);
        using var http = new HttpClient
        {
            BaseAddress = new Uri(_urls[0]),
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        (ByteString key, ByteString value) = (ByteString.CopyFromUtf8("k"), ByteString.CopyFrom(new byte[1_200_000]));
        await PutAsync(http, new PutRequest { Key = key, Value = value });

        Task<PutResponse> replacing;
        using (await FullLane.OfAsync(lanes.Medium))
        {
            replacing = PutAsync(http, new PutRequest { Key = key, PrevKv = true });
            await Deadline.UntilAsync(() => lanes.Medium.Waiting > 0, "the response is queued");
        }

        Assert.Equal(value, (await replacing).PrevKv.Value);
    }

    private DaemonRun Start(params string[] flags) => new(
    [
        $"--listen-client-urls={_urls[0]}", $"--advertise-client-urls={_urls[0]}",
        $"--listen-peer-urls={_urls[1]}", $"--initial-advertise-peer-urls={_urls[1]}",
        $"--initial-cluster=default={_urls[1]}", $"--data-dir={_directory.At("data")}", .. flags,
    ]);

    private static async Task<WorkLanes> LanesAsync(DaemonRun run)
    {
        await run.UntilReadyAsync();
        return (await run.Member.Task).Lanes;
    }

    private static async Task PutAsync(HttpClient http, string path, string json)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await http.PutAsync(path, body);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
    }

    private static async Task<PutResponse> PutAsync(HttpClient http, PutRequest request)
    {
        byte[] frame = [0, 0, 0, 0, 0, .. request.ToByteArray()];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
        using var body = new ByteArrayContent(frame) { Headers = { ContentType = new("application/grpc") } };
        using HttpResponseMessage response = await http.PostAsync("/etcdserverpb.KV/Put", body);
        return PutResponse.Parser.ParseFrom((await response.Content.ReadAsByteArrayAsync()).AsSpan(5));
    }
}
