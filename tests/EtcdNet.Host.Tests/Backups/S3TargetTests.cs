using EtcdNet.Host.Backups;
using EtcdNet.Host.Configuration;
using EtcdNet.Server.Backups;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>Against a small store on the loopback interface.</summary>
public sealed class S3TargetTests
{
    private static readonly Func<string, string?> s_credentials = static name => name switch
    {
        "AWS_ACCESS_KEY_ID" => "key",
        "AWS_SECRET_ACCESS_KEY" => "secret",
        "AWS_EC2_METADATA_DISABLED" => "true",
        _ => null,
    };

    [Fact]
    public async Task Files_go_in_and_out_in_parts()
    {
        await using S3Store store = await S3Store.StartAsync();
        using var target = new S3Target(new S3Options("backups", "prod/", store.Url, "us-east-1"), s_credentials);
        byte[] bytes = new byte[(17 << 20) + 5];
        new Random(1).NextBytes(bytes);
        foreach (string name in new[] { "a.db", "b.db", "c.db" })
        {
            await using IBackupFile file = await target.CreateAsync(name, bytes.Length, default);
            for (int i = 0; i < bytes.Length; i += 3_000_000)
                await file.WriteAsync(bytes.AsMemory(i, Math.Min(3_000_000, bytes.Length - i)), default);
            Assert.False(store.Objects.ContainsKey($"prod/{name}"));
            await file.CompleteAsync(default);
        }
        Assert.Equal(["a.db", "b.db", "c.db"], await target.ListAsync(default));
        var read = new MemoryStream();
        await foreach (ReadOnlyMemory<byte> piece in target.ReadAsync("b.db", default))
            read.Write(piece.Span);
        Assert.True(bytes.AsSpan().SequenceEqual(read.ToArray()));
        await target.DeleteAsync("a.db", default);
        Assert.Equal(["prod/b.db", "prod/c.db"], store.Objects.Keys.Order(StringComparer.Ordinal));
        Assert.Equal(0, store.OpenUploads);
    }

    [Fact]
    public async Task A_file_that_is_given_up_leaves_no_parts()
    {
        await using S3Store store = await S3Store.StartAsync();
        using var target = new S3Target(new S3Options("backups", "", store.Url, "us-east-1"), s_credentials);
        await using (IBackupFile file = await target.CreateAsync("a.db", 9 << 20, default))
        {
            await file.WriteAsync(new byte[9 << 20], default);
            Assert.Equal(1, store.OpenUploads);
        }
        Assert.Equal(0, store.OpenUploads);
        Assert.Empty(store.Objects);
    }

    [Fact]
    public async Task A_store_that_stops_within_a_file_holds_up_nobody()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            context.Response.ContentLength = 2;
            await context.Response.Body.WriteAsync(new byte[1]);
            await context.Response.Body.FlushAsync();
            await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return true;
        };
        var time = new ManualTimeProvider();
        using var target = new S3Target(new S3Options("backups", "", store.Url, "us-east-1"), s_credentials, time);
        await using IAsyncEnumerator<ReadOnlyMemory<byte>> pieces = target.ReadAsync("a.db", default).GetAsyncEnumerator();
        Assert.True(await pieces.MoveNextAsync());
        Task<bool> next = pieces.MoveNextAsync().AsTask();
        time.Advance(TimeSpan.FromMinutes(2));
        IOException error = await Assert.ThrowsAsync<IOException>(() => next.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.Equal("cannot read in s3://backups/: nothing more came in 100 seconds", error.Message);
    }

    [Fact]
    public async Task A_refusal_names_bucket_and_reason()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Refusal = 403;
        using var target = new S3Target(new S3Options("backups", "", store.Url, "us-east-1"), s_credentials);
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Equal("cannot list in s3://backups/: Access Denied (AccessDenied, 403)", error.Message);
    }

    [Theory]
    [InlineData(507, "XMinioStorageFull")]
    [InlineData(403, "QuotaExceeded")]
    public async Task A_full_store_is_recognized(int status, string code)
    {
        await using S3Store store = await RespondingAsync(status, $"<Error><Code>{code}</Code></Error>");
        using var target = new S3Target(new S3Options("backups", "", store.Url, "us-east-1"), s_credentials);
        await Assert.ThrowsAsync<DestinationFullException>(() => target.CreateAsync("a.db", 1, default));
    }

    [Theory]
    [InlineData("<html>Please sign in</html>", "the response is not an S3 listing")]
    [InlineData(
        "<ListBucketResult><Key>x</Key><IsTruncated>true</IsTruncated>"
            + "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>",
        "the store repeats a page of the listing")]
    public async Task An_invalid_listing_is_an_error(string page, string reason)
    {
        await using S3Store store = await RespondingAsync(200, page);
        using var target = new S3Target(new S3Options("backups", "prod/", store.Url, "us-east-1"), s_credentials);
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.EndsWith(reason, error.Message, StringComparison.Ordinal);
    }

    private static async Task<S3Store> RespondingAsync(int status, string body)
    {
        S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            context.Response.StatusCode = status;
            await context.Response.WriteAsync(body);
            return true;
        };
        return store;
    }
}
