using System.Collections.Concurrent;
using System.Diagnostics;
using Xunit;
using Xunit.Sdk;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Skips the running test, with a reason, if the machine lacks something. Helpers call these probes where they use the
/// resource. Do not call them from static initializers, theory data or fixture constructors, where a skip is a failure.
/// </summary>
public static class Require
{
    private static readonly ConcurrentDictionary<string, Lazy<bool>> s_probes = new();

    /// <summary>Requires a program, given as an absolute path or as a name on the PATH, and returns its path.</summary>
    public static string Program(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Select(directory => Path.Combine(directory, name))
            .FirstOrDefault(File.Exists) ?? throw SkipException.ForSkip($"{name} is not installed");

    /// <summary>Requires that the tests run as root.</summary>
    public static void Root() => Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");

    /// <summary>Requires permission to mount file systems and to create mount namespaces.</summary>
    public static void Mounts() =>
        Probe("needs permission to mount file systems", "unshare --mount mount -t tmpfs probe /tmp");

    /// <summary>Requires gcc and the headers of the C library.</summary>
    public static void Compiler() => Probe("needs gcc and the C headers", "echo '#include <stdlib.h>' | gcc -E -");

    /// <summary>Requires that a shell script succeeds. Each script runs once per test process.</summary>
    public static void Probe(string reason, string script) =>
        Assert.SkipUnless(s_probes.GetOrAdd(script, static text => new Lazy<bool>(() => Succeeds(text))).Value, reason);

    private static bool Succeeds(string script)
    {
        using var shell = Process.Start(Program("sh"), ["-c", $"exec </dev/null >/dev/null 2>&1\n{script}"]);
        shell.WaitForExit();
        return shell.ExitCode == 0;
    }
}
