using EtcdNet.Server.Backups;

namespace EtcdNet.Host.Configuration;

/// <summary>Backups that the member makes of its own accord.</summary>
public sealed record BackupOptions
{
    /// <summary>Time between two backups; zero: none are made.</summary>
    public TimeSpan Interval { get; init; }

    /// <summary>Which are kept.</summary>
    public BackupRetention Retention { get; init; }

    /// <summary>The log goes along.</summary>
    public bool WithLog { get; init; }

    /// <summary>Directory for them; empty: none.</summary>
    public string Directory { get; init; } = "";

    /// <summary>Bucket for them; null: none.</summary>
    public S3Options? S3 { get; init; }
}

/// <summary>A bucket of Amazon S3, or of a store that speaks its protocol.</summary>
/// <param name="Bucket">Its name.</param>
/// <param name="Prefix">What the names of all files in it begin with; may be empty.</param>
/// <param name="Endpoint">URL of the store; empty: Amazon's.</param>
/// <param name="Region">Region of the bucket; empty: from the environment or the AWS profile.</param>
public sealed record S3Options(string Bucket, string Prefix, string Endpoint, string Region);
