using System.Runtime.Versioning;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>The files that <c>--auto-tls</c> generates.</summary>
[SupportedOSPlatform("linux")]
public sealed class SelfSignedCertificateTests : IDisposable
{
    private const string SimulatedDirectory = "/data/fixtures/client";
    private readonly TempDirectory _directory = new();

    [Fact]
    public void The_certificate_covers_the_hosts_and_is_kept()
    {
        (string certificate, string key) = Provide(FileDisk.Create(), _directory.At("client"));
        X509Certificate2 created = Identity.Read(certificate, key).Context.TargetCertificate;
        Assert.Equal("O=etcd", created.Subject);
        Assert.Equal(730, (created.NotAfter - created.NotBefore).Days);
        Assert.True(created.MatchesHostname("127.0.0.1") && created.MatchesHostname("localhost"));

        string text = File.ReadAllText(certificate);
        Provide(FileDisk.Create(), _directory.At("client"));
        Assert.Equal(text, File.ReadAllText(certificate));
    }

    [Fact]
    public void Files_and_missing_parents_are_private()
    {
        Provide(FileDisk.Create(), _directory.At("lib/data/fixtures/client"));
        foreach (string path in new[] { "lib", "lib/data", "lib/data/fixtures", "lib/data/fixtures/client" })
            Assert.Equal((UnixFileMode)0x1C0, File.GetUnixFileMode(_directory.At(path)));
        Assert.Equal((UnixFileMode)0x180, File.GetUnixFileMode(_directory.At("lib/data/fixtures/client/key.pem")));
    }

    [Theory]
    [InlineData("cert.pem", 0)]
    [InlineData("key.pem", 0)]
    [InlineData("key.pem", 100)]
    [InlineData("key.pem", null)]
    public void A_missing_or_truncated_file_is_generated_again(string name, int? length)
    {
        (string certificate, string key) = Provide(FileDisk.Create(), _directory.At("client"));
        string path = _directory.At($"client/{name}");
        if (length is { } bytes)
            File.WriteAllBytes(path, File.ReadAllBytes(path)[..bytes]);
        else
            File.Delete(path);
        Provide(FileDisk.Create(), _directory.At("client"));
        Assert.True(Identity.Read(certificate, key).Context.TargetCertificate.HasPrivateKey);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_power_loss_at_any_step_leaves_a_matching_pair_after_the_restart(bool hasOldKey)
    {
        bool isComplete = false;
        for (int steps = 0; !isComplete; steps++)
        {
            for (int seed = 0; seed < 3; seed++)
            {
                var disk = new SimDisk();
                if (hasOldKey)
                    disk.Lose(Provide(disk, SimulatedDirectory).CertFile);
                int remaining = steps;
                disk.BeforeChange = (_, _) => _ = remaining-- > 0 ? 0 : throw new OperationCanceledException();
                isComplete = Record.Exception(() => Provide(disk, SimulatedDirectory)) is null;
                disk.BeforeChange = null;
                byte[]? served = isComplete ? disk.Bytes($"{SimulatedDirectory}/cert.pem") : null;
                disk.Crash(new Random(seed));

                (string certificate, string key) = Provide(disk, SimulatedDirectory);
                using X509Certificate2 pair = X509Certificate2.CreateFromPem(
                    Encoding.ASCII.GetString(disk.Bytes(certificate)), Encoding.ASCII.GetString(disk.Bytes(key)));
                Assert.True(pair.HasPrivateKey);
                if (served is not null)
                    Assert.Equal(served, disk.Bytes(certificate));
            }
            Assert.InRange(steps, isComplete ? 6 : 0, 50);
        }
    }

    public void Dispose() => _directory.Dispose();

    private static (string CertFile, string KeyFile) Provide(IDisk disk, string directory) =>
        SelfSignedCertificate.Provide(disk, directory, ["127.0.0.1", "localhost"], 2, TimeProvider.System, Logger.None);
}
