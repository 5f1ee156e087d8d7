using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Diagnostics;
using System.Text.RegularExpressions;
using Xunit;

namespace EtcdNet.Testing.Processes;

/// <summary>A server program for black-box tests: EtcdNet, or etcd as the oracle.</summary>
/// <param name="Name">A short name for messages, such as <c>etcd 3.5.30</c>.</param>
/// <param name="Binary">The path of the executable.</param>
/// <param name="Version">The etcd version that the program reports.</param>
/// <param name="IsEtcdNet">Whether the program is EtcdNet.</param>
public sealed partial record ServerTarget(string Name, string Binary, Version Version, bool IsEtcdNet)
{
    private const string DebianEtcd = "/usr/bin/etcd";
    private static readonly ConcurrentDictionary<string, ServerTarget> s_releases = new();

    // A managed member that lives for seconds would spend a third of its CPU time on optimizing its code.
    private static readonly Dictionary<string, string> s_withoutRecompiling =
        new() { ["DOTNET_TC_CallCountingDelayMs"] = "7FFFFF" };

    /// <summary>
    /// The server that the tests examine, chosen by the environment variable ETCDNET_TEST_TARGET: <c>etcdnet</c> (default),
    /// <c>etcd</c> (the preferred oracle) or <c>etcd-debian</c> (the etcd that is installed on the system).
    /// </summary>
    public static ServerTarget UnderTest { get; } = Environment.GetEnvironmentVariable("ETCDNET_TEST_TARGET") switch
    {
        null or "" or "etcdnet" => EtcdNet,
        "etcd" => Oracle,
        "etcd-debian" => Installed,
        var other => throw new InvalidOperationException($"ETCDNET_TEST_TARGET={other} is none of etcdnet, etcd, etcd-debian"),
    };

    /// <summary>
    /// EtcdNet, built in the same configuration as the tests. ETCDNET_BINARY selects a different build.
    /// </summary>
    public static ServerTarget EtcdNet => FromBinary("etcdnet", Environment.GetEnvironmentVariable("ETCDNET_BINARY") ?? BuiltHost(), true);

    /// <summary>The managed build that <c>dotnet run</c> starts, regardless of ETCDNET_BINARY.</summary>
    public static ServerTarget Managed => FromBinary("etcdnet", BuiltHost(), true);

    /// <summary>
    /// The reference etcd 3.5: the one that ETCDNET_ETCD_35 names, or the copy that tests/run unpacked. Skips the test
    /// if there is none.
    /// </summary>
    public static ServerTarget Oracle => Release(5, "ETCDNET_ETCD_35");

    /// <summary>The benchmark baseline: the oracle, or the EtcdNet build that ETCDNET_BASELINE specifies.</summary>
    public static ServerTarget Baseline =>
        Environment.GetEnvironmentVariable("ETCDNET_BASELINE") is { Length: > 0 } binary ? FromBinary("baseline", binary, true) : Oracle;

    /// <summary>The etcd that is installed on the system. Skips the test if there is none.</summary>
    public static ServerTarget Installed => EtcdAt(Require.Program(DebianEtcd));

    /// <summary>The previous release, as <c>previous_release</c> in tests/tools.sh names it.</summary>
    public static ServerTarget PreviousRelease => ReleasedAt("5998b6a7") with { Variables = s_withoutRecompiling };

    /// <summary>Environment variables for every process of this program.</summary>
    public IReadOnlyDictionary<string, string> Variables { get; init; } = FrozenDictionary<string, string>.Empty;

    /// <summary>Returns the EtcdNet that tests/run has built from a released commit, or skips the test.</summary>
    public static ServerTarget ReleasedAt(string commit)
    {
        string binary = Path.Combine(Artifacts(), "releases", commit, "etcdnet");
        Assert.SkipUnless(
            File.Exists(binary),
            $"needs the release {commit}, which tests/run builds; in a shallow clone, run: git fetch --unshallow");
        return FromBinary($"etcdnet-{commit}", binary, true);
    }

    /// <summary>Returns the etcd at a path.</summary>
    public static ServerTarget EtcdAt(string binary) => FromBinary("etcd", Path.GetFullPath(binary), false);

    /// <summary>Returns etcd 3.<paramref name="minor"/>, or skips the test. A wrong path or version fails it.</summary>
    public static ServerTarget Release(int minor, string variable)
    {
        string? binary = Environment.GetEnvironmentVariable(variable);
        if (string.IsNullOrEmpty(binary))
        {
            binary = Path.Combine(Artifacts(), $"etcd-3.{minor}", "usr", "bin", "etcd");
            Assert.SkipUnless(File.Exists(binary), $"needs etcd 3.{minor}; set {variable} to its path");
        }

        ServerTarget etcd = s_releases.GetOrAdd(binary, EtcdAt);
        return etcd.Version.Minor == minor
            ? etcd
            : throw new InvalidOperationException($"{binary} is {etcd.Name}; set {variable} to an etcd 3.{minor}");
    }

    /// <summary>Skips a test of EtcdNet's own behavior if the server under test is etcd.</summary>
    public static void RequireEtcdNet() => Assert.SkipUnless(UnderTest.IsEtcdNet, "does not apply to etcd");

    /// <summary>Skips the test unless the server under test is EtcdNet's native executable.</summary>
    public static void RequireNative()
    {
        RequireEtcdNet();
        Assert.SkipWhen(File.Exists(UnderTest.Binary + ".dll"), "needs the native executable, which tests/run builds");
    }

    /// <summary>Returns the path of a program beside this etcd, such as etcdctl, or skips the test.</summary>
    public string Tool(string name) => Require.Program(Path.Combine(Path.GetDirectoryName(Binary)!, name));

    /// <summary>Returns whether the program is expected to behave like the given etcd version or later.</summary>
    public bool AtLeast(int major, int minor) => Version >= new Version(major, minor);

    /// <summary>
    /// Returns the repository's build output directory, by searching upward from the running program.
    /// </summary>
    public static string Artifacts()
    {
        for (var dir = new DirectoryInfo(AppContext.BaseDirectory); dir is not null; dir = dir.Parent)
        {
            if (dir.Name == "artifacts")
                return dir.FullName;
        }

        throw new InvalidOperationException($"{AppContext.BaseDirectory} does not lie under a folder named artifacts");
    }

    private static string BuiltHost()
    {
        var configuration = new DirectoryInfo(AppContext.BaseDirectory.TrimEnd('/')).Name;
        return Path.Combine(Artifacts(), "bin", "EtcdNet.Host", configuration, "etcdnet");
    }

    private static ServerTarget FromBinary(string name, string binary, bool isEtcdNet)
    {
        if (!File.Exists(binary))
            throw new FileNotFoundException($"no {name} server program; tests/run builds or installs it", binary);
        var start = new ProcessStartInfo(binary, ["--version"]) { RedirectStandardOutput = true, RedirectStandardError = true };
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        var match = VersionLine().Match(output);
        if (!match.Success)
            throw new InvalidOperationException($"{binary} --version printed no line 'etcd Version: X': {output}");
        var version = Version.Parse(match.Groups[1].Value);
        return new ServerTarget($"{name} {version}", binary, version, isEtcdNet);
    }

    [GeneratedRegex(@"^etcd Version: (\d+\.\d+\.\d+)", RegexOptions.Multiline)]
    private static partial Regex VersionLine();
}
