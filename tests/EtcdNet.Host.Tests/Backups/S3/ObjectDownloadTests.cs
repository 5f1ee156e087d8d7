using EtcdNet.Operations.Backups;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Backups.S3;

/// <summary>Tests downloads that break off or stall, against a mock store on loopback.</summary>
public sealed class ObjectDownloadTests
{
    private static readonly byte[] s_object = [.. Enumerable.Range(0, 100).Select(static i => (byte)i)];

    [Theory]
    [InlineData("reset")]
    [InlineData("short body")]
    [InlineData("no ranges")]
    public async Task A_download_that_keeps_breaking_off_is_resumed(string fault)
    {
        await using S3Store store = await S3Store.StartAsync();
        int requests = 0;
        store.Before = async context =>
        {
            int first = fault == "no ranges" ? 0 : BeginRange(context);
            if (fault != "short body")
                context.Response.ContentLength = s_object.Length - first;
            // Kestrel closes the connection if the body is shorter than its declared length.
            int end = Math.Min(s_object.Length, 10 * Interlocked.Increment(ref requests));
            await context.Response.Body.WriteAsync(s_object.AsMemory(first..end));
            return true;
        };
        using S3Target target = TestBucket.Open(store.Url);
        Assert.Equal(s_object, await ReadAsync(target));
    }

    [Fact]
    public async Task A_download_that_stalls_is_resumed()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            int first = BeginRange(context);
            await context.Response.Body.WriteAsync(s_object.AsMemory(first == 0 ? ..1 : first..));
            await context.Response.Body.FlushAsync();
            if (first == 0)
            {
                await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            return true;
        };
        var time = new ManualTimeProvider();
        using S3Target target = TestBucket.Open(store.Url, time: time);
        await using var chunks = target.ReadAsync("a.db", default).GetAsyncEnumerator();
        Assert.True(await chunks.MoveNextAsync());
        Task<bool> next = chunks.MoveNextAsync().AsTask();
        time.Advance(TimeSpan.FromMinutes(2));
        Assert.True(await next.WaitAsync(TimeSpan.FromMinutes(2)));
        Assert.Equal(s_object[1], chunks.Current.Span[0]);
    }

    [Theory]
    [InlineData(false, "the download of a.db ended after 10 bytes")]
    [InlineData(true, "a.db changed during its download")]
    public async Task A_download_fails_if_it_makes_no_progress_or_the_object_changes(bool changes, string reason)
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            int first = BeginRange(context);
            context.Response.Headers.ETag = changes ? $"\"{first}\"" : "\"same\"";
            await context.Response.Body.WriteAsync(s_object.AsMemory(first..10));
            return true;
        };
        using S3Target target = TestBucket.Open(store.Url, time: new NoDelays());
        IOException error = await Assert.ThrowsAsync<IOException>(() => ReadAsync(target));
        Assert.Equal($"cannot read in s3://backups/: {reason}", error.Message);
    }

    private static int BeginRange(HttpContext context)
    {
        int first = (int)context.Request.GetTypedHeaders().Range!.Ranges.Single().From!;
        context.Response.StatusCode = StatusCodes.Status206PartialContent;
        context.Response.Headers.ContentRange = $"bytes {first}-{s_object.Length - 1}/{s_object.Length}";
        return first;
    }

    private static async Task<byte[]> ReadAsync(S3Target target)
    {
        using var bytes = new MemoryStream();
        await foreach (ReadOnlyMemory<byte> chunk in target.ReadAsync("a.db", default))
            bytes.Write(chunk.Span);
        return bytes.ToArray();
    }

    /// <summary>Skips the delays between attempts, but not the time limits, which are longer.</summary>
    private sealed class NoDelays : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime is { TotalSeconds: > 0 and < 30 } ? default : dueTime, period);
    }
}
