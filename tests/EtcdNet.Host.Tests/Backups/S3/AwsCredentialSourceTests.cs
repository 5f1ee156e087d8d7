using Amazon.Runtime;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Backups.S3;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Backups.S3;

/// <summary>Caching and time limits. The sources themselves are tested with server processes, in Conformance.</summary>
public sealed class AwsCredentialSourceTests
{
    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task Static_keys_are_read_again_after_a_minute()
    {
        string key = "old";
        var source = new AwsCredentialSource(() => new BasicAWSCredentials(key, "secret"), _time);
        await source.RefreshAsync(default);
        key = "new";
        await source.RefreshAsync(default);
        Assert.Equal("old", source.GetCredentials().AccessKey);
        _time.Advance(TimeSpan.FromMinutes(1));
        await source.RefreshAsync(default);
        Assert.Equal("new", source.GetCredentials().AccessKey);
    }

    [Fact]
    public async Task Keys_are_first_read_for_a_request_and_again_after_a_failure()
    {
        await using S3Store store = await S3Store.StartAsync();
        var keys = new Queue<string>(["revoked", "key"]);
        using S3Target target =
            TestBucket.Open(store.Url, time: _time, credentials: () => new BasicAWSCredentials(keys.Dequeue(), "s"));
        Assert.Equal(2, keys.Count);
        await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));
        Assert.Empty(await target.ListAsync(default));
    }

    [Fact]
    public async Task Temporary_credentials_are_reused()
    {
        int lookups = 0;
        var source = new AwsCredentialSource(() => new Temporary(Task.FromResult($"key{++lookups}")), _time);
        await source.RefreshAsync(default);
        _time.Advance(TimeSpan.FromMinutes(5));
        source.ForgetStaticKeys();
        await source.RefreshAsync(default);
        Assert.Equal("key1", source.GetCredentials().AccessKey);
    }

    [Fact]
    public async Task A_hung_lookup_times_out_and_is_shared_for_a_while()
    {
        Task<string> key = new TaskCompletionSource<string>().Task;
        using var started = new SemaphoreSlim(0);
        var source = new AwsCredentialSource(() =>
        {
            var provider = new Temporary(key);
            started.Release();
            return provider;
        }, _time);
        for (int attempt = 0; attempt < 3; attempt++)
        {
            Task refresh = source.RefreshAsync(default);
            if (attempt == 0)
                await started.WaitAsync();
            _time.Advance(TimeSpan.FromMinutes(1));
            IOException timeout = await Assert.ThrowsAsync<IOException>(() => refresh);
            Assert.Equal("no AWS credentials: the request timed out", timeout.Message);
        }

        _time.Advance(TimeSpan.FromMinutes(15));
        key = Task.FromResult("key");
        await source.RefreshAsync(default);
        await source.RefreshAsync(default);
        Assert.Equal("key", source.GetCredentials().AccessKey);
        Assert.Equal(1, started.CurrentCount);
    }

    [Fact]
    public async Task A_hung_lookup_does_not_delay_cancellation()
    {
        var source = new AwsCredentialSource(() => new Temporary(new TaskCompletionSource<string>().Task), _time);
        using var stop = new CancellationTokenSource();
        Task refresh = source.RefreshAsync(stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => refresh.WaitAsync(TimeSpan.FromSeconds(30)));
    }

    private sealed class Temporary(Task<string> key) : RefreshingAWSCredentials
    {
        protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync() =>
            new(new ImmutableCredentials(await key, "secret", "token"), DateTime.UtcNow.AddYears(50));
    }
}
