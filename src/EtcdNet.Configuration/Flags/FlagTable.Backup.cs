namespace EtcdNet.Configuration.Flags;

public static partial class FlagTable
{
    /// <summary>The flags of automatic backups, which etcd does not have.</summary>
    private static Flag[] BackupFlags =>
    [
        new("backup-interval", FlagKind.Duration, "6h", FlagGroup.Backup, FlagStatus.Built,
            "Interval between automatic backups, if a directory or bucket is set (0: disabled). Each backup is a file "
            + "as 'etcdctl snapshot save' writes it, and is verified.") { Versions = "EtcdNet" },
        new("backup-retention", FlagKind.Text, "24", FlagGroup.Backup, FlagStatus.Built,
            "How many backups of this member to keep, or for how long, for example 168h (0: all). The latest one is "
            + "never removed.") { Versions = "EtcdNet" },
        new("backup-log", FlagKind.Bool, "false", FlagGroup.Backup, FlagStatus.Built,
            "Also back up the log, every 10s, so that any revision between two backups can be restored.") { Versions = "EtcdNet" },
        new("backup-compression", FlagKind.Choice, "none", FlagGroup.Backup, FlagStatus.Built,
            "Compression of new backups: 'none' or 'gzip' (*.db.gz).")
            { Versions = "EtcdNet", Choices = ["none", "gzip"] },
        new("backup-dir", FlagKind.Text, "", FlagGroup.Backup, FlagStatus.Built,
            "Backup directory; preferably not on the disk with the data.") { Versions = "EtcdNet" },
        new("backup-s3-bucket", FlagKind.Text, "", FlagGroup.Backup, FlagStatus.Built,
            "S3 bucket for backups, with an optional prefix: BUCKET/PREFIX. Credentials are found as by the AWS CLI: "
            + "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, web identity, a profile, or a container or instance role.")
            { Versions = "EtcdNet" },
        new("backup-s3-endpoint", FlagKind.Text, "", FlagGroup.Backup, FlagStatus.Built,
            "URL of an S3-compatible store such as MinIO or Ceph; Amazon S3 if empty.") { Versions = "EtcdNet" },
        new("backup-s3-addressing", FlagKind.Choice, "", FlagGroup.Backup, FlagStatus.Built,
            "Address of the bucket: 'path' (HOST/BUCKET) or 'virtual' (BUCKET.HOST). If empty: 'path' with "
            + "--backup-s3-endpoint, otherwise 'virtual'.") { Versions = "EtcdNet", Choices = ["path", "virtual", ""] },
        new("backup-s3-region", FlagKind.Text, "", FlagGroup.Backup, FlagStatus.Built,
            "Region of the bucket. If empty: AWS_REGION, AWS_DEFAULT_REGION, the AWS profile's region, or us-east-1.")
            { Versions = "EtcdNet" },
        new("backup-s3-sse", FlagKind.Choice, "", FlagGroup.Backup, FlagStatus.Built,
            "Server-side encryption of backups and log files: 'AES256' or 'aws:kms'; the bucket's default if empty.")
            { Versions = "EtcdNet", Choices = ["AES256", "aws:kms", ""] },
        new("backup-s3-sse-kms-key-id", FlagKind.Text, "", FlagGroup.Backup, FlagStatus.Built,
            "ID or ARN of the KMS key for --backup-s3-sse aws:kms; the default key if empty.")
            { Versions = "EtcdNet" },
    ];
}
