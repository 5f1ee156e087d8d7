using System.Runtime.Versioning;

namespace EtcdNet.Storage.Disk;

/// <summary>Chooses between the implementations that call Linux directly and the portable ones.</summary>
public static class LinuxCalls
{
    /// <summary>
    /// The <see cref="AppContext"/> switch with which tests select the portable implementations on Linux. It applies to
    /// objects that are created after it is set.
    /// </summary>
    public const string DisableSwitch = "EtcdNet.DisableLinuxCalls";

    /// <summary>True in a 64-bit Linux process, unless <see cref="DisableSwitch"/> is set.</summary>
    [SupportedOSPlatformGuard("linux")]
    public static bool AreEnabled =>
        OperatingSystem.IsLinux() && Environment.Is64BitProcess
        && !(AppContext.TryGetSwitch(DisableSwitch, out bool isDisabled) && isDisabled);
}
