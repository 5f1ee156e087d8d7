using EtcdNet.Core.Tests.Backups;
using EtcdNet.Operations.Backups;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Backups.S3;

public sealed class StaleUploadsTests
{
    private const string LogFile =
        "m1_20261220T031500Z_c1-1_5.00000000000000000007-00000000000000000009_20261220T031510Z-1.log";

    private readonly RecordedLog _log = new();
    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task Only_the_uploads_of_this_member_are_aborted()
    {
        await using S3Store store = await S3Store.StartAsync();
        string[] foreign =
        [
            "prod/" + Backup(1, cluster: "c2"), "prod/" + Backup(1, member: "m10"), "prod/" + Backup(1, member: "m2"),
            "prod/m1_notes.txt", "prod/nested/" + Backup(1), "test/" + Backup(1),
        ];
        foreach (string key in foreign.Concat(["prod/" + Backup(1), "prod/" + Backup(2), "prod/" + LogFile]))
            store.StartUpload(key);
        using S3Target target = TestBucket.Open(store.Url, "prod/", _time, _log.Logger);
        await target.SaveAsync(Backup(3), [1]);
        Assert.Equal(foreign.Order(StringComparer.Ordinal), store.OpenUploads);
        Assert.Empty(_log.Containing("failed"));
    }

    [Fact]
    public async Task A_failed_abort_is_repeated_and_spares_an_upload_in_flight()
    {
        await using S3Store store = await S3Store.StartAsync();
        _time.Advance(DateTimeOffset.UtcNow - _time.GetUtcNow());
        using S3Target target = TestBucket.Open(store.Url, "", _time, _log.Logger);
        await using IBackupFile inFlight = await target.CreateAsync(Backup(1), 1, default);
        await using (await target.CreateAsync(LogFile, 1, default))
            store.Refusal = 403;
        store.Refusal = 0;
        Assert.Equal(2, store.OpenUploads.Length);
        _time.Advance(TimeSpan.FromHours(2));
        await target.SaveAsync(LogFile, [1]);
        Assert.Equal([Backup(1)], store.OpenUploads);
    }

    [Fact]
    public async Task Uploads_are_found_in_a_store_that_cannot_list_them_by_prefix()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.StartUpload("prod/" + Backup(1));
        store.StartUpload("test/" + Backup(1));
        store.Before = async context =>
            context.Request.Query.ContainsKey("prefix")
            && await S3Store.RespondAsync(context, "<ListMultipartUploadsResult/>");
        using S3Target target = TestBucket.Open(store.Url, "prod/", _time, _log.Logger);
        await target.SaveAsync(Backup(2), [1]);
        Assert.Equal(["test/" + Backup(1)], store.OpenUploads);
    }

    [Theory]
    [InlineData(403, true)]
    [InlineData(400, false)]
    public async Task Only_a_forbidden_listing_without_prefix_is_ignored(int status, bool isIgnored)
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
            context.Request.Method == "GET" && !context.Request.Query.ContainsKey("prefix")
            && await S3Store.RejectAsync(context, status, "Rejected", "no");
        using S3Target target = TestBucket.Open(store.Url, "prod/", _time, _log.Logger);
        await target.SaveAsync(Backup(1), [1]);
        Assert.Equal(isIgnored, _log.Containing("failed to clean up stale multipart uploads").Length == 0);
    }

    [Fact]
    public async Task An_upload_that_another_process_initiated_after_startup_is_spared_for_an_hour()
    {
        await using S3Store store = await S3Store.StartAsync();
        _time.Advance(TimeSpan.FromDays(1));
        using S3Target target = TestBucket.Open(store.Url, "", _time, _log.Logger);
        store.StartUpload(Backup(1), _time.GetUtcNow().AddSeconds(-1));
        store.StartUpload(Backup(2), _time.GetUtcNow().AddSeconds(1));
        _time.Advance(TimeSpan.FromMinutes(1));
        await target.SaveAsync(Backup(3), [1]);
        Assert.Equal([Backup(2)], store.OpenUploads);
        // The upload of an unrelated cluster with the same names is spared for longer.
        string unrelated = Backup(5, member: "m1.h00000000000000ab");
        store.StartUpload(unrelated, _time.GetUtcNow());
        _time.Advance(TimeSpan.FromHours(2));
        await target.SaveAsync(Backup(4), [1]);
        Assert.Equal([unrelated], store.OpenUploads);
    }

    [Fact]
    public async Task Uploads_are_not_listed_for_every_file()
    {
        await using S3Store store = await S3Store.StartAsync();
        using S3Target target = TestBucket.Open(store.Url, "", _time, _log.Logger);
        await target.SaveAsync(Backup(1), [1]);
        store.StartUpload(Backup(2));
        await target.SaveAsync(Backup(3), [1]);
        Assert.Equal([Backup(2)], store.OpenUploads);
    }

    [Theory]
    [InlineData("GET", 403, "AccessDenied")]
    [InlineData("GET", 501, "NotImplemented")]
    [InlineData("DELETE", 403, "AccessDenied")]
    public async Task A_failed_cleanup_warns_once_and_is_retried_hourly(string method, int status, string code)
    {
        await using S3Store store = await S3Store.StartAsync();
        store.StartUpload(Backup(1));
        store.Before = async context =>
            context.Request.Method == method && await S3Store.RejectAsync(context, status, code, "no");
        using S3Target target = TestBucket.Open(store.Url, "", _time, _log.Logger);
        await target.SaveAsync(Backup(2), [1]);
        _time.Advance(TimeSpan.FromHours(1));
        await target.SaveAsync(Backup(3), [1]);
        Assert.Equal(2, store.Objects.Count);
        Assert.Single(_log.Containing("failed to clean up stale multipart uploads"));

        store.Before = null;
        await target.SaveAsync(Backup(4), [1]);
        Assert.Single(store.OpenUploads);
        _time.Advance(TimeSpan.FromHours(1));
        await target.SaveAsync(Backup(5), [1]);
        Assert.Empty(store.OpenUploads);
    }

    [Fact]
    public async Task A_cleanup_that_hangs_does_not_fail_the_backup()
    {
        await using S3Store store = await S3Store.StartAsync();
        store.Before = async context =>
        {
            if (context.Request.Method != "GET")
                return false;
            _time.Advance(TimeSpan.FromSeconds(30));
            await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return true;
        };
        using S3Target target = TestBucket.Open(store.Url, "", _time, _log.Logger);
        await target.SaveAsync(Backup(1), [1]).WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Single(store.Objects);
    }

    private static string Backup(int number, string member = "m1", string cluster = "c1") =>
        $"{member}_20261220T031500Z_{cluster}-{number}_5.db";
}
