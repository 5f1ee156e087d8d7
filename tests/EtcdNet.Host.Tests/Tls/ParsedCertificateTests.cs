using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Tls.Validation;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Tests that threads can share a certificate, as they share a member's own.</summary>
public sealed class ParsedCertificateTests
{
    [Fact]
    public async Task Concurrent_readers_see_all_extended_key_usages()
    {
        string[] purposes = [.. Enumerable.Range(1, 2000).Select(static number => $"1.3.6.1.5.5.7.3.{number}")];
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension([.. purposes.Select(static oid => new Oid(oid))], critical: false));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 issued = request.CreateSelfSigned(now, now.AddDays(1));
        for (int round = 0; round < 200; round++)
        {
            using X509Certificate2 shared = X509CertificateLoader.LoadCertificate(issued.RawData);
            Assert.Single(shared.Extensions);
            using var start = new Barrier(2);
            Task<ParsedCertificate> ParseAsync() => Task.Factory.StartNew(() =>
            {
                start.SignalAndWait();
                return ParsedCertificate.Parse(shared, out _)!;
            }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            foreach (ParsedCertificate parsed in await Task.WhenAll(ParseAsync(), ParseAsync()))
                Assert.Equal(purposes, parsed.Purposes.Select(static oid => oid.Id));
        }
    }
}
