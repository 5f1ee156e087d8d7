namespace EtcdNet.Configuration.Options;

/// <summary>Where the audit of key changes goes.</summary>
/// <param name="Output">stdout, stderr or the path of a file.</param>
/// <param name="Rotation">How a file is rotated.</param>
public sealed record AuditOptions(string Output, LogRotation Rotation);
