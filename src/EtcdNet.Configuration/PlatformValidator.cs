using System.Runtime.InteropServices;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Configuration;

/// <summary>Rejects options that the operating system cannot honor, instead of silently ignoring them.</summary>
internal static class PlatformValidator
{
    /// <param name="options">The options to check.</param>
    /// <param name="runsOn">Tests for an operating system, like <see cref="RuntimeInformation.IsOSPlatform"/>.</param>
    /// <exception cref="ConfigurationException">The message names the option.</exception>
    public static void Validate(EtcdOptions options, Func<OSPlatform, bool> runsOn)
    {
        if (runsOn(OSPlatform.Linux))
            return;
        if (options.LogOutputs.Contains(LogOutput.Journal))
            throw new ConfigurationException($"--log-outputs={LogOutput.Journal} requires Linux");
        if (runsOn(OSPlatform.Windows) && options.CipherSuites.Count > 0)
        {
            throw new ConfigurationException(
                "--cipher-suites is not supported on Windows, where the system's TLS policy selects the cipher suites");
        }
    }
}
