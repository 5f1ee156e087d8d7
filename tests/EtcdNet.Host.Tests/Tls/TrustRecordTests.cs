using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Each step reads the record anew, as a restarted member does. A step with "!" must have a finding.</summary>
public sealed class TrustRecordTests : IDisposable
{
    private static readonly DateTimeOffset s_start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly TempDirectory _directory = new();

    public TrustRecordTests() => Directory.CreateDirectory(_directory.At("member/store"));

    private TrustRecord Record => new(_directory.Path, Logger.None);

    // A later letter is a newer CA.
    [Theory]
    [InlineData("a ab b !ab b !a")]
    [InlineData("a ab a ab b")]
    [InlineData("a c a")]
    [InlineData("ab c ab")]
    [InlineData("ab b bc c !ac !bc c")]
    public void Only_a_CA_that_a_rotation_has_dropped_is_reported(string steps)
    {
        Dictionary<char, X509Certificate2> all = "abc".ToDictionary(static name => name, static name =>
            Authority($"CN={name}", s_start.AddSeconds(name)));
        foreach (string step in steps.Split(' '))
        {
            var store = new TrustStore(step.TrimStart('!').Select(name => all[name]));
            Assert.Equal((step, step[0] == '!'), (step, Record.Note("flag", () => store).Length > 0));
        }
    }

    // A step is the day of the list, a colon, and the serial numbers.
    [Theory]
    [InlineData("CN=EtcdNet client CA", "1: 2:1 !1: !3:2 4:12 1:12")]
    [InlineData("CN=Other", "1:1 2:12 3:2 !2:12 3:2 4:")]
    public void A_list_goes_backward_by_its_entries_or_for_other_CAs_by_its_date(string issuer, string steps)
    {
        foreach (string step in steps.Split(' '))
        {
            string[] parts = step.TrimStart('!').Split(':');
            string undone = Record.Note("flag", () => List(issuer, parts[0][0], parts[1]));
            Assert.Equal((step, step[0] == '!'), (step, undone.Length > 0));
        }
    }

    [Fact]
    public void A_damaged_or_unwritable_record_does_not_fail_the_report()
    {
        File.WriteAllBytes(Record.Path, [0xff, 0, 10, 32]);
        Assert.Equal("", Record.Note("flag", () => List("CN=EtcdNet CA", 1, "1")));
        Assert.NotEqual("", Record.Note("flag", () => List("CN=EtcdNet CA", 2, "")));
        Assert.Equal("", Record.Note("other-flag", () => List("CN=EtcdNet CA", 2, "")));
        Directory.Delete(_directory.At("member"), recursive: true);
        Assert.Equal("", Record.Note("flag", () => List("CN=EtcdNet CA", 1, "1")));
        Assert.False(Directory.Exists(_directory.At("member")));
    }

    public void Dispose() => _directory.Dispose();

    private static X509Certificate2 Authority(string name, DateTimeOffset from)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(from, from.AddYears(1));
    }

    private RevocationList List(string issuer, int day, string serials)
    {
        using X509Certificate2 authority = Authority(issuer, s_start);
        var list = new CertificateRevocationListBuilder();
        foreach (char serial in serials)
            list.AddEntry([(byte)serial]);
        File.WriteAllBytes(_directory.At("crl"), list.Build(
            authority, 1, s_start.AddYears(1), HashAlgorithmName.SHA256, thisUpdate: s_start.AddDays(day)));
        return RevocationList.Read(_directory.At("crl"));
    }
}
