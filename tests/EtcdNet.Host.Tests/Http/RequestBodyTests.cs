using System.IO.Pipelines;
using System.Net;
using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Host.Tests.Http.Gateway;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Tests.Http;

/// <summary>Request bodies draw on the memory budget.</summary>
public sealed class RequestBodyTests
{
    private const int BytesMax = 200_000;
    private const int MediumBytes = 128 << 10;

    private readonly MemoryBudget _budget = new TestBudget().Budget;
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0));

    [Theory]
    [InlineData(50_000L)]
    [InlineData(null)]
    public async Task A_body_reserves_memory_only_after_its_head_has_arrived(long? length)
    {
        using var memory = new MemoryReservation(_budget.Internal);
        using (var body = new RequestBody(_pipe.Reader, length, BytesMax, memory))
        {
            await ReceiveAsync(body, 16_000);
            Assert.Equal(0, memory.Bytes);
            await ReceiveAsync(body, 50_000);
            Assert.Equal((5 * (length ?? MediumBytes), true), (memory.Bytes, memory.IsPacedByClient));
            await _pipe.Writer.CompleteAsync();
            Assert.True(await body.TryReadAllAsync(CancellationToken.None));
        }
        Assert.Equal((250_000, false, 0), (memory.Bytes, memory.IsPacedByClient, _budget.UsedBySessions));
    }

    [Fact]
    public async Task A_body_that_outgrows_the_intermediate_size_holds_only_its_buffer_while_it_waits()
    {
        using var memory = new MemoryReservation(_budget.Internal);
        using var other = new MemoryReservation(_budget.Internal);
        using var body = new RequestBody(_pipe.Reader, null, 1 << 20, memory);
        _budget.Resize(16 << 20);
        other.Charge(_budget.DataBytes);
        await ReceiveAsync(body, MediumBytes).WaitAsync(TimeSpan.FromSeconds(60));

        Task receiving = ReceiveAsync(body, MediumBytes + 1);
        Assert.Equal((MediumBytes, false), (memory.Bytes, memory.IsPacedByClient));
        other.Release(other.Bytes);
        await receiving;
        Assert.Equal((5 << 20, true), (memory.Bytes, memory.IsPacedByClient));
    }

    [Fact]
    public async Task A_stream_reserves_for_each_value_on_its_own()
    {
        int[] sizes = [4, 100_000, 4, 8_000, 4_084, 16_372, 16_376, .. Enumerable.Repeat(100, 500)];
        await _pipe.Writer.WriteAsync(Encoding.ASCII.GetBytes(string.Concat(sizes.Select(Key))));
        using var memory = new MemoryReservation(_budget.Internal);
        using var body = new RequestBody(_pipe.Reader, null, BytesMax, memory);
        var reader = new JsonBodyReader(body);
        foreach (int size in sizes)
        {
            var request = (RangeRequest?)await reader.ReadMessageAsync(RangeRequest.Descriptor, CancellationToken.None);
            Assert.Equal((size / 4 * 3, size > 4_096 ? 5 * Key(size).Length : 0), (request!.Key.Length, memory.Bytes));
            memory.Resize(0);
        }
    }

    [Fact]
    public async Task A_value_with_too_many_objects_is_not_parsed()
    {
        string json = $"{{\"compare\":[{string.Join(',', Enumerable.Repeat("{}", 20_000))}]}}";
        await _pipe.Writer.WriteAsync(Encoding.ASCII.GetBytes(json));
        using var body = new RequestBody(_pipe.Reader, null, BytesMax, new(_budget.Internal));
        await Assert.ThrowsAsync<GatewayBodyTooLargeException>(
            () => new JsonBodyReader(body).ReadMessageAsync(TxnRequest.Descriptor, CancellationToken.None).AsTask());
    }

    [Fact]
    public async Task A_wrong_literal_is_rejected_without_copies_of_the_rest()
    {
        await _pipe.Writer.WriteAsync(Encoding.ASCII.GetBytes($"{{\"a\":tx{Key(100_000)}}}"));
        using var body = new RequestBody(_pipe.Reader, null, BytesMax, new(_budget.Internal));
        await Assert.ThrowsAsync<GatewayRequestException>(
            () => new JsonBodyReader(body).ReadMessageAsync(PutRequest.Descriptor, CancellationToken.None).AsTask());
        Assert.InRange(body.Buffered.Length, 1, 4_096);
    }

    [Fact]
    public void An_error_does_not_repeat_a_large_value()
    {
        byte[] json = Encoding.ASCII.GetBytes(Key(100_000).Replace('A', '<'));
        var error = Assert.Throws<GatewayRequestException>(() => JsonMessageParser.Parse(json, PutRequest.Descriptor));
        Assert.InRange(error.Message.Length, 1_000, 2_000);
    }

    [Theory]
    [InlineData("/v3/kv/range", "1.1")]
    [InlineData("/v3/kv/range", "2.0")]
    [InlineData("/v3/watch", "1.1")]
    public async Task A_large_request_gets_503_when_the_budget_is_full(string path, string version)
    {
        await using GatewayServer server =
            await GatewayServer.StartAsync(static call => new TaskCompletionSource().Task.WaitAsync(call.Cancellation));
        server.Memory.Fill();
        Task<HttpResponseMessage> posting = server.PostAsync(path, version, Key(20_000));
        await server.Memory.RejectAsync();

        using HttpResponseMessage response = await posting.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
        Assert.NotNull(response.Headers.RetryAfter);
        Assert.Contains("{\"code\":14,", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    private static string Key(int size) => $"{{\"key\":\"{new string('A', size)}\"}}";

    private async Task ReceiveAsync(RequestBody body, int total)
    {
        await _pipe.Writer.WriteAsync(new byte[total - body.Buffered.Length]);
        while (body.Buffered.Length < total)
            Assert.True(await body.TryReadMoreAsync(CancellationToken.None));
    }
}
