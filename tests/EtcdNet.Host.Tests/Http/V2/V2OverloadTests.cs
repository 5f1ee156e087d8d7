using System.IO.Pipelines;
using EtcdNet.Hosting.Http.V2;
using EtcdNet.Hosting.Http.V2.Auth;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Server.V2;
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

        Task write = new EventWriter(context, time, CancellationToken.None).WriteAsync(change).AsTask();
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
        using V2Watch watch = store.Watch("/1", recursive: true, stream: true, sinceIndex: 0);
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
    public async Task A_large_listing_gets_429_until_a_slot_is_free()
    {
        var limiter = new ListingLimiter { WaitMax = TimeSpan.Zero };
        for (int i = 0; i < ListingLimiter.SlotCount; i++)
            Assert.True(limiter.TryEnter());

        var error = await Assert.ThrowsAsync<V2RejectedException>(() => limiter.EnterAsync(CancellationToken.None));
        Assert.Equal(429, error.HttpStatus);

        limiter.Exit();
        await limiter.EnterAsync(CancellationToken.None);
        Assert.False(limiter.TryEnter());
    }

    private sealed class StalledClient : IHttpRequestLifetimeFeature, IHttpResponseBodyFeature
    {
        private readonly Pipe _pipe = new();

        public bool IsAborted { get; private set; }

        public CancellationToken RequestAborted { get; set; }

        public Stream Stream => Writer.AsStream();

        public PipeWriter Writer => _pipe.Writer;

        public void Abort()
        {
            IsAborted = true;
            _pipe.Reader.Complete();
        }

        public void DisableBuffering() => throw new NotSupportedException();

        public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

        public Task CompleteAsync() => Task.CompletedTask;

        public Task SendFileAsync(
            string path, long offset, long? count, CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();
    }
}
