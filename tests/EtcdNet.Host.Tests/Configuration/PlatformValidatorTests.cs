using System.Runtime.InteropServices;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class PlatformValidatorTests
{
    private const string Suites = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";

    [Theory]
    [InlineData("--log-outputs=systemd/journal")]
    public void An_option_that_needs_linux_is_rejected_elsewhere(string flag)
    {
        Assert.Null(ErrorOn(OSPlatform.Linux, flag));
        Assert.Equal($"{flag} requires Linux", ErrorOn(OSPlatform.Windows, flag));
        Assert.Equal($"{flag} requires Linux", ErrorOn(OSPlatform.OSX, flag));
    }

    [Fact]
    public void Cipher_suites_are_rejected_only_on_windows()
    {
        Assert.StartsWith("--cipher-suites is not", ErrorOn(OSPlatform.Windows, Suites), StringComparison.Ordinal);
        Assert.Null(ErrorOn(OSPlatform.OSX, Suites));
        Assert.Null(ErrorOn(OSPlatform.Windows, "--name=plain"));
    }

    private static string? ErrorOn(OSPlatform system, string flag)
    {
        EtcdOptions options = Starter.Run(flag).Options;
        return Record.Exception(() => PlatformValidator.Validate(options, system.Equals))?.Message;
    }
}
