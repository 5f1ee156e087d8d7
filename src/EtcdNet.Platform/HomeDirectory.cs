namespace EtcdNet.Platform;

/// <summary>
/// Ensures that the process has a home directory. .NET looks for certificate stores there whenever it builds a chain,
/// and throws if there is none. That happens in a container with a uid that has no passwd entry and no <c>HOME</c>.
/// </summary>
internal static class HomeDirectory
{
    private const string Root = "/";

    /// <summary>
    /// Sets <c>HOME</c> to the root directory if the user has no home, as Docker does. Nothing is written there. Call
    /// it before any use of TLS, because .NET's failure lasts for the life of the process.
    /// </summary>
    public static void EnsureKnown()
    {
        if (OperatingSystem.IsWindows() || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("HOME")))
            return;
        string home = Environment.GetFolderPath(
            Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);
        if (home is "" or Root)
            Environment.SetEnvironmentVariable("HOME", Root);
    }
}
