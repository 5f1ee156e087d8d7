using System.Runtime.CompilerServices;
using Amazon.Runtime;
using EtcdNet.Operations.Backups;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>Opens the bucket of an <see cref="S3Store"/>.</summary>
internal static class TestBucket
{
    public static S3Target Open(
        string endpoint,
        string prefix = "",
        TimeProvider? time = null,
        ILogger? log = null,
        Func<AWSCredentials>? credentials = null) =>
        new(
            new S3Options("backups", prefix, endpoint, "us-east-1"),
            log ?? Logger.None,
            credentials ?? (static () => new BasicAWSCredentials("key", "secret")),
            time);

    public static async Task SaveAsync(this S3Target target, string name, byte[] content)
    {
        await using IBackupFile file = await target.CreateAsync(name, content.Length, default);
        await file.WriteAsync(content, default);
        await file.CompleteAsync(default);
    }

    /// <summary>Keeps the SDK, which reads this process's environment, away from any real AWS account.</summary>
    [ModuleInitializer]
    internal static void IsolateFromAws()
    {
        foreach (string name in Environment.GetEnvironmentVariables().Keys)
        {
            if (name.StartsWith("AWS_", StringComparison.Ordinal))
                Environment.SetEnvironmentVariable(name, null);
        }
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:0");
        Environment.SetEnvironmentVariable("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:0");
        Environment.SetEnvironmentVariable("AWS_SHARED_CREDENTIALS_FILE", "/dev/null");
        Environment.SetEnvironmentVariable("AWS_CONFIG_FILE", "/dev/null");
    }
}
