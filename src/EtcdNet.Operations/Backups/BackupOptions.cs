namespace EtcdNet.Operations.Backups;

/// <summary>The settings of automatic backups.</summary>
public sealed record BackupOptions
{
    /// <summary>The interval between backups; zero disables them.</summary>
    public TimeSpan Interval { get; init; }

    /// <summary>Which backups are kept.</summary>
    public BackupRetention Retention { get; init; }

    /// <summary>Whether the WAL is also copied to the backup destinations (the log archive).</summary>
    public bool WithLog { get; init; }

    /// <summary>Whether backups are compressed with gzip.</summary>
    public bool Compress { get; init; }

    /// <summary>The backup directory; empty for none.</summary>
    public string Directory { get; init; } = "";

    /// <summary>The backup bucket; null for none.</summary>
    public S3Options? S3 { get; init; }
}

/// <summary>A bucket in Amazon S3 or a compatible store.</summary>
/// <param name="Bucket">The bucket name.</param>
/// <param name="Prefix">The prefix of all keys; may be empty.</param>
/// <param name="Endpoint">The URL of the store; empty for Amazon S3.</param>
/// <param name="Region">The region; empty to take it from the environment or the AWS profile.</param>
public sealed record S3Options(string Bucket, string Prefix, string Endpoint, string Region)
{
    /// <summary>
    /// Where the bucket is in a URL: "path" or "virtual" (in the host name). If empty: "path" with an endpoint.
    /// </summary>
    public string Addressing { get; init; } = "";

    /// <summary>The server-side encryption to request, AES256 or aws:kms; empty for the bucket's default.</summary>
    public string Encryption { get; init; } = "";

    /// <summary>The KMS key for aws:kms; empty for the default key.</summary>
    public string KmsKeyId { get; init; } = "";
}
