using System.Text;
using System.Text.Json.Nodes;
using EtcdNet.Api.V2;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Host.Tests.Http.V2;

public sealed class V2OverloadTests
{
    [Fact]
    public async Task A_client_that_stops_reading_is_aborted_at_the_deadline()
    {
        var time = new ManualTimeProvider();
        var client = new StalledClient();
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpRequestLifetimeFeature>(client);
        context.Features.Set<IHttpResponseBodyFeature>(client);
        var change = new V2Event { Action = "get", Node = new V2Node { Value = new string('v', 1 << 20) } };

        Task write = new EventWriter(context, new(), time, CancellationToken.None).WriteAsync(change).AsTask();
        time.Advance(WriteDeadline.Limit / 2);
        Assert.False(client.IsAborted);
        time.Advance(WriteDeadline.Limit / 2);

        Assert.True(client.IsAborted);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_stream_is_closed_when_its_unread_events_are_too_large(bool reads)
    {
        var store = new V2Store();
        using V2Watch watch = store.Watch("/1", recursive: true, stream: true, sinceIndex: 0, tryHold: null);
        string value = new('v', 1 << 20);
        for (int i = 0; i < 10; i++)
        {
            store.Apply(new Request { Method = "PUT", Path = $"/1/{i}", Val = value });
            if (reads)
                Assert.True(watch.Events.TryRead(out _));
        }
        Assert.Equal(reads ? (1, 0) : (0, 7), (store.WatcherCount, watch.Events.Count));
    }

    [Fact]
    public void A_failed_permission_check_has_a_status_that_clients_retry()
    {
        Assert.Equal(429, V2Rejections.Unchecked(EtcdError.RequestTooManyRequests.ToException()).HttpStatus);
        Assert.Equal(503, V2Rejections.Unchecked(new EtcdException(GrpcStatus.Unavailable, "stopped")).HttpStatus);
    }

    [Fact]
    public void The_unread_events_of_a_busy_stream_are_limited_by_the_budget()
    {
        var memory = new TestBudget();
        var store = new V2Store();
        using (var backlog = new StreamBacklog(memory.Budget.Internal))
        {
            using V2Watch watch = store.Watch("/1", recursive: true, stream: true, sinceIndex: 0, backlog.TryHold);
            backlog.SetBusy(true);
            for (int i = 0; i < 10; i++)
                store.Apply(new Request { Method = "PUT", Path = $"/1/{i}", Val = new string('v', 100_000) });
            Assert.Equal((0, 5), (store.WatcherCount, watch.Events.Count));
        }
        Assert.Equal(0, memory.Budget.Reserved);
    }

    [Fact]
    public async Task An_error_is_the_same_when_it_is_sent_in_chunks()
    {
        var error = new V2Error { Code = V2ErrorCodes.TestFailed, Cause = new string('<', 20_000) };
        using MemoryStream whole = new(), chunked = new();
        DefaultHttpContext first = new() { Response = { Body = whole } };
        DefaultHttpContext second = new() { Response = { Body = chunked } };

        V2Responses.WriteKeyError(first, error.Code, error.Cause, index: 7);
        await first.Response.BodyWriter.FlushAsync();
        await new EventWriter(second, new(), TimeProvider.System, CancellationToken.None)
            .WriteErrorAsync(error, index: 7);

        Assert.Equal(412, second.Response.StatusCode);
        Assert.Equal(whole.ToArray(), chunked.ToArray());
        Assert.Equal(whole.Length, second.Response.ContentLength);
    }

    [Fact]
    public async Task An_event_of_any_size_is_one_chunk()
    {
        string[] alphabet = ["a", "\"", "\0", "<", "\u00e9", "\u2028", "\U0001F600"];
        var random = new Random(98);
        foreach (int count in Enumerable.Range(0, 50).Append(4000))
        {
            var directory = new V2Node { Key = "/1/d", Dir = true };
            for (int i = 0; i < count; i++)
            {
                string value = string.Concat(random.GetItems(alphabet, random.Next(1 << random.Next(14))));
                directory.Nodes.Add(new V2Node { Key = $"/1/d/{i}", Value = value });
            }
            using var body = new MemoryStream();
            DefaultHttpContext context = new() { Response = { Body = body } };
            var writer =
                new EventWriter(context, new(), TimeProvider.System, CancellationToken.None) { WritesChunk = true };

            await writer.WriteAsync(new V2Event { Action = "get", Node = directory });

            string[] parts = Encoding.UTF8.GetString(body.ToArray()).Split("\r\n");
            Assert.Equal([$"{Encoding.UTF8.GetByteCount(parts[1]):x}", parts[1], ""], parts);
            JsonArray nodes = JsonNode.Parse(parts[1])!["node"]!["nodes"]?.AsArray() ?? [];
            Assert.Equal(directory.Nodes.Select(node => node.Value), nodes.Select(node => (string?)node!["value"]));
        }
    }
}
