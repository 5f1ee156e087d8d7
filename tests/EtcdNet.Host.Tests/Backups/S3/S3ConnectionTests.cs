using System.Net;
using System.Net.Sockets;
using System.Xml.Linq;
using Amazon.Runtime;
using EtcdNet.Operations.Backups;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Backups.S3;

/// <summary>Retries, corrections and error messages of requests.</summary>
public sealed class S3ConnectionTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData(503, "SlowDown", 3)]
    [InlineData(500, "InternalError", 3)]
    [InlineData(200, "InternalError", 3)]
    [InlineData(404, "NoSuchBucket", 1)]
    public async Task A_request_is_sent_again_when_that_may_help(int status, string code, int requests)
    {
        await using S3Store store = await S3Store.StartAsync();
        int seen = 0;
        store.Before = context =>
        {
            seen++;
            return S3Store.RejectAsync(context, status, code, "Reason & more");
        };
        using S3Target target = TestBucket.Open(store.Url);
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Equal($"cannot list in s3://backups/: Reason & more ({code}, {status})", error.Message);
        Assert.Equal(requests, seen);
    }

    [Theory]
    [InlineData(400, "AuthorizationHeaderMalformed")]
    [InlineData(301, "PermanentRedirect")]
    public async Task The_region_that_the_store_names_is_taken(int status, string code)
    {
        await using S3Store store = await S3Store.StartAsync();
        var regions = new List<string>();
        store.Before = async context =>
        {
            regions.Add(context.Request.Headers.Authorization.ToString().Split('/')[2]);
            if (regions[^1] == "eu-west-1")
                return false;
            if (status == 400)
                return await S3Store.RejectAsync(context, status, code, "wrong", new XElement("Region", "eu-west-1"));
            context.Response.Headers["x-amz-bucket-region"] = "eu-west-1";
            return await S3Store.RejectAsync(context, status, code, "wrong");
        };
        using S3Target target = TestBucket.Open(store.Url);
        Assert.Empty(await target.ListAsync(default));
        Assert.Empty(await target.ListAsync(default));
        Assert.Equal(["us-east-1", "eu-west-1", "eu-west-1"], regions);
    }

    [Theory]
    [InlineData(301)]
    [InlineData(302)]
    [InlineData(307)]
    [InlineData(308)]
    public async Task A_redirect_fails_and_is_not_followed(int status)
    {
        await using S3Store store = await S3Store.StartAsync();
        await using S3Store elsewhere = await S3Store.StartAsync();
        bool isFollowed = false;
        elsewhere.Before = _ => Task.FromResult(isFollowed = true);
        store.Before = context =>
        {
            context.Response.Headers.Location = elsewhere.Url + "/backups";
            return S3Store.RespondAsync(context, "", status);
        };
        using S3Target target = TestBucket.Open(store.Url);
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Contains($"moved to {elsewhere.Url}/backups ({status})", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<IOException>(() => target.DeleteAsync("a.db", default));
        Assert.False(isFollowed);
    }

    [Fact]
    public async Task The_clock_of_the_store_counts()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            if (context.Request.Headers["x-amz-date"].ToString().StartsWith("20300102T", StringComparison.Ordinal))
                return false;
            context.Response.Headers.Date = "Wed, 02 Jan 2030 12:00:00 GMT";
            return await S3Store.RejectAsync(context, 403, "RequestTimeTooSkewed", "wrong time");
        };
        using S3Target target = TestBucket.Open(store.Url);
        Assert.Empty(await target.ListAsync(default));
    }

    [Fact]
    public async Task A_store_that_is_not_there_is_named()
    {
        using var silent = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        silent.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        using S3Target target = TestBucket.Open($"http://{silent.LocalEndPoint}");
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.StartsWith("cannot list in s3://backups/: Connection refused", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(200)]
    [InlineData(403)]
    public async Task A_response_that_stalls_times_out(int status)
    {
        await using S3Store store = await S3Store.StartAsync();
        var stalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        store.Before = async context =>
        {
            await S3Store.RespondAsync(context, "<ListBucketResult>", status);
            await context.Response.Body.FlushAsync();
            stalled.TrySetResult();
            await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return true;
        };
        var time = new ManualTimeProvider();
        using S3Target target = TestBucket.Open(store.Url, time: time);
        Task listed = Task.Run(() => target.ListAsync(default));
        await stalled.Task.WaitAsync(s_limit);
        time.Advance(TimeSpan.FromMinutes(6));
        IOException error = await Assert.ThrowsAsync<IOException>(() => listed.WaitAsync(s_limit));
        Assert.Equal("cannot list in s3://backups/: the request timed out", error.Message);
    }

    [Fact]
    public async Task A_session_token_that_the_store_quotes_is_redacted()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = context =>
            S3Store.RejectAsync(context, 400, "InvalidToken", $"bad {context.Request.Headers["x-amz-security-token"]}");
        using S3Target target =
            TestBucket.Open(store.Url, credentials: () => new SessionAWSCredentials("key", "secret", "session-token"));
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Equal("cannot list in s3://backups/: bad [redacted] (InvalidToken, 400)", error.Message);
    }
}
