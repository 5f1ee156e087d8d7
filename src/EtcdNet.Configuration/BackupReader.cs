using System.Globalization;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Backups;

namespace EtcdNet.Configuration;

/// <summary>Reads and validates the backup flags.</summary>
internal static class BackupReader
{
    private static readonly TimeSpan s_intervalMin = TimeSpan.FromSeconds(1);

    /// <exception cref="ConfigurationException">The retention or the endpoint is invalid.</exception>
    public static BackupOptions Read(FlagValues values)
    {
        S3Options? bucket = Bucket(values);
        bool hasSchedule = values.IsGiven("backup-interval") || values.HasText("backup-dir") || bucket is not null;
        return new BackupOptions
        {
            Interval = hasSchedule ? values.Duration("backup-interval") : TimeSpan.Zero,
            Retention = Retention(values.Text("backup-retention")),
            WithLog = values.Bool("backup-log"),
            Compress = values.Text("backup-compression") == "gzip",
            Directory = values.Text("backup-dir"),
            S3 = bucket,
        };
    }

    /// <summary>Validates the options.</summary>
    /// <exception cref="ConfigurationException">The interval is too short, or there is no destination.</exception>
    public static void Validate(BackupOptions options)
    {
        if (options.Interval == TimeSpan.Zero)
            return;
        if (options.Interval < s_intervalMin)
            throw new ConfigurationException($"--backup-interval must be at least {GoValue.FormatDuration(s_intervalMin)} (set to {GoValue.FormatDuration(options.Interval)})");
        if (options is { Directory: "", S3: null })
            throw new ConfigurationException(
                "--backup-interval requires a destination: --backup-dir or --backup-s3-bucket");
    }

    /// <summary>Parses a number of backups or a duration.</summary>
    private static BackupRetention Retention(string text)
    {
        if (int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int count))
            return new BackupRetention(count, default);
        return GoValue.TryParseDuration(text, out TimeSpan age) && age >= TimeSpan.Zero
            ? new BackupRetention(0, age)
            : throw new ConfigurationException($"--backup-retention must be a number of backups or a duration like 168h (set to \"{text}\")");
    }

    private static S3Options? Bucket(FlagValues values)
    {
        string encryption = values.Text("backup-s3-sse"), key = values.Text("backup-s3-sse-kms-key-id");
        if (key.Length > 0 && encryption != "aws:kms")
            throw new ConfigurationException("--backup-s3-sse-kms-key-id requires --backup-s3-sse aws:kms");
        S3Options? bucket = Bucket(values.Text("backup-s3-bucket"), values.Text);
        if (bucket is null && encryption.Length > 0)
            throw new ConfigurationException("--backup-s3-sse requires --backup-s3-bucket");
        return bucket is null ? null : bucket with { Encryption = encryption, KmsKeyId = key };
    }

    /// <summary>Parses BUCKET/PREFIX, with or without <c>s3://</c>. Returns null if it is empty.</summary>
    /// <param name="place">The location.</param>
    /// <param name="setting">Returns the value of a flag.</param>
    /// <exception cref="ConfigurationException">The endpoint or the addressing is invalid.</exception>
    public static S3Options? Bucket(string place, Func<string, string> setting)
    {
        string endpoint = setting("backup-s3-endpoint"), addressing = setting("backup-s3-addressing");
        if (place.StartsWith("s3://", StringComparison.OrdinalIgnoreCase))
            place = place["s3://".Length..];
        if (place.Length == 0)
            return null;
        // The location appears in logs, metrics and reports.
        if (place.Split('@') is [var user, _, ..] && user.Split('/')[0].Contains(':'))
            throw new ConfigurationException("an S3 location must not contain credentials; use AWS_ACCESS_KEY_ID");
        if (endpoint.Length > 0 && !(Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https"))
        {
            throw new ConfigurationException("--backup-s3-endpoint must be a URL like https://minio.example.com:9000 "
                + $"(set to \"{Redactor.OfValue(endpoint)}\")");
        }
        if (addressing is not ("" or "path" or "virtual"))
            throw new ConfigurationException($"--backup-s3-addressing must be path or virtual, not \"{addressing}\"");
        string[] parts = place.Split('/', 2);
        string prefix = parts.Length < 2 ? "" : parts[1].TrimEnd('/');
        return new S3Options(parts[0], prefix.Length == 0 ? "" : prefix + "/", endpoint, setting("backup-s3-region"))
        {
            Addressing = addressing,
        };
    }
}
