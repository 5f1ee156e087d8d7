using EtcdNet.Operations.Backups;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class BackupOptionsTests
{
    [Theory]
    [InlineData("24", 24, 0)]
    [InlineData("0", 0, 0)]
    [InlineData("168h", 0, 168)]
    public void Retention_is_a_number_or_a_duration(string text, int count, int hours) =>
        Assert.Equal(new BackupRetention(count, TimeSpan.FromHours(hours)), Run("--backup-retention", text).Options.Backups.Retention);

    [Theory]
    [InlineData("b", "b", "")]
    [InlineData("b/prod/etcd", "b", "prod/etcd/")]
    [InlineData("s3://b/prod/", "b", "prod/")]
    public void A_bucket_may_have_a_prefix(string text, string bucket, string prefix) =>
        Assert.Equal(new S3Options(bucket, prefix, "", ""), Run("--backup-s3-bucket", text).Options.Backups.S3);

    [Fact]
    public void The_addressing_reaches_the_bucket() => Assert.Equal(
        "virtual", Run("--backup-s3-bucket=b", "--backup-s3-addressing=virtual").Options.Backups.S3?.Addressing);

    [Theory]
    [InlineData("--backup-interval requires a destination: --backup-dir or --backup-s3-bucket", "--backup-interval", "1h")]
    [InlineData("--backup-interval must be at least 1s (set to 5ms)", "--backup-interval", "5ms", "--backup-dir", "b")]
    [InlineData("--backup-retention must be a number of backups or a duration like 168h (set to \\\"a week\\\")", "--backup-retention", "a week")]
    [InlineData("--backup-s3-endpoint must be a URL like https://minio.example.com:9000 (set to \\\"minio:9000\\\")", "--backup-s3-bucket", "b", "--backup-s3-endpoint", "minio:9000")]
    [InlineData("--backup-s3-sse requires --backup-s3-bucket", "--backup-s3-sse", "AES256")]
    [InlineData("--backup-s3-sse-kms-key-id requires --backup-s3-sse aws:kms", "--backup-s3-sse-kms-key-id", "k")]
    public void What_cannot_work_is_refused(string message, params string[] args)
    {
        Starter start = Run(args);
        Assert.Null(start.Result.Options);
        Assert.Contains(message, start.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 24)]
    [InlineData(0, 24, "--backup-dir=", "--backup-s3-bucket=s3://")]
    [InlineData(6, 24, "--backup-dir=b")]
    [InlineData(6, 24, "--backup-s3-bucket=b")]
    [InlineData(6, 4, "--backup-dir=b", "--backup-retention=4")]
    [InlineData(1, 24, "--backup-dir=b", "--backup-interval=1h")]
    [InlineData(0, 24, "--backup-dir=b", "--backup-interval=0")]
    public void A_destination_is_enough_and_leaves_the_retention_alone(int hours, int count, params string[] args)
    {
        BackupOptions backups = Run(args).Options.Backups;
        Assert.Equal((TimeSpan.FromHours(hours), count), (backups.Interval, backups.Retention.Count));
    }

    [Theory]
    [InlineData("", 6)]
    [InlineData("0", 0)]
    public void Only_an_explicit_zero_in_a_file_disables_backups(string interval, int hours) => Assert.Equal(
        TimeSpan.FromHours(hours),
        Starter.RunFile($"backup-dir: b\nbackup-interval: {interval}").Options.Backups.Interval);

    private static Starter Run(params string[] args) => Starter.Run(args);
}
