using EtcdNet.Operations.Backups;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>Tests the S3 backup target against a mock store on loopback.</summary>
public sealed class S3TargetTests
{
    [Fact]
    public async Task Files_go_in_and_out_in_parts()
    {
        await using S3Store store = await S3Store.StartAsync();
        using S3Target target = TestBucket.Open(store.Url, "prod/");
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
        Assert.Empty(store.OpenUploads);
    }

    [Fact]
    public async Task A_bucket_with_Object_Lock_accepts_the_parts()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.HasObjectLock = true;
        using S3Target target = TestBucket.Open(store.Url);
        await target.SaveAsync("a.db", [1, 2, 3]);
        Assert.Equal([1, 2, 3], store.Objects["a.db"]);
    }

    [Fact]
    public async Task An_empty_object_is_read_as_empty()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Objects["a.db"] = [];
        using S3Target target = TestBucket.Open(store.Url);
        await using var chunks = target.ReadAsync("a.db", default).GetAsyncEnumerator();
        Assert.False(await chunks.MoveNextAsync());
    }

    [Theory]
    [InlineData("", "prod/", "/backups/prod/a.db")]
    [InlineData("/s3", "prod/", "/s3/backups/prod/a.db")]
    [InlineData("/", "a b+c/ü/../%2F//", "/backups/a%20b%2Bc/%C3%BC/../%252F//a.db")]
    [InlineData("", "/prod/", "/backups//prod/a.db")]
    [InlineData("/s3", "//prod/", "/s3/backups///prod/a.db")]
    public async Task A_key_is_sent_unchanged(string endpointPath, string prefix, string expected)
    {
        await using S3Store store = await S3Store.StartAsync();
        string? path = null;
        store.Before = context =>
        {
            path = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Split('?')[0];
            return S3Store.RespondAsync(context, "");
        };
        using S3Target target = TestBucket.Open(store.Url + endpointPath, prefix);
        await target.DeleteAsync("a.db", default);
        Assert.Equal(expected, path);
    }

    [Fact]
    public async Task A_file_that_is_given_up_leaves_no_parts()
    {
        await using S3Store store = await S3Store.StartAsync();
        using S3Target target = TestBucket.Open(store.Url);
        await using (IBackupFile file = await target.CreateAsync("a.db", 9 << 20, default))
        {
            await file.WriteAsync(new byte[9 << 20], default);
            Assert.Single(store.OpenUploads);
        }
        Assert.Empty(store.OpenUploads);
        Assert.Empty(store.Objects);
    }

    [Fact]
    public async Task A_refusal_names_bucket_and_reason()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Refusal = 403;
        using S3Target target = TestBucket.Open(store.Url);
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Equal("cannot list in s3://backups/: Access Denied (AccessDenied, 403)", error.Message);
    }

    [Theory]
    [InlineData(507, "XMinioStorageFull")]
    [InlineData(403, "QuotaExceeded")]
    public async Task A_full_store_is_recognized(int status, string code)
    {
        await using S3Store store = await RespondingAsync(status, $"<Error><Code>{code}</Code></Error>");
        using S3Target target = TestBucket.Open(store.Url);
        await Assert.ThrowsAsync<DestinationFullException>(() => target.CreateAsync("a.db", 1, default));
    }

    [Theory]
    [InlineData("<html>Please sign in</html>", "the response is not an S3 listing")]
    [InlineData("<html><br>Please sign in</html>", "the response is not valid for this request")]
    [InlineData(
        "<ListBucketResult><Key>x</Key><IsTruncated>true</IsTruncated>"
            + "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>",
        "the store repeats a page of the listing")]
    [InlineData("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>", "cannot be continued")]
    [InlineData(
        "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>prod/a</Key></Contents></ListBucketResult>",
        "the store repeats a page of the listing")]
    public async Task An_invalid_listing_is_an_error(string page, string reason)
    {
        await using S3Store store = await RespondingAsync(200, page);
        using S3Target target = TestBucket.Open(store.Url, "prod/");
        IOException error = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.EndsWith(reason, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_token_on_the_last_page_is_ignored()
    {
        await using S3Store store = await RespondingAsync(200, "<ListBucketResult><IsTruncated>false</IsTruncated>"
            + "<NextContinuationToken>t</NextContinuationToken><Contents><Key>a</Key></Contents></ListBucketResult>");
        using S3Target target = TestBucket.Open(store.Url);
        Assert.Equal(["a"], await target.ListAsync(default));
    }

    [Fact]
    public async Task A_store_without_continuation_tokens_is_listed_completely()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = context =>
        {
            string key = $"{context.Request.Query["marker"]}a";
            return S3Store.RespondAsync(context, $"<ListBucketResult><IsTruncated>{key.Length < 3}</IsTruncated>"
                + $"<Contents><Key>{key}</Key></Contents></ListBucketResult>");
        };
        using S3Target target = TestBucket.Open(store.Url);
        Assert.Equal(["a", "aa", "aaa"], await target.ListAsync(default));
    }

    private static async Task<S3Store> RespondingAsync(int status, string body)
    {
        S3Store store = await S3Store.StartAsync();
        store.Before = context => S3Store.RespondAsync(context, body, status);
        return store;
    }
}
