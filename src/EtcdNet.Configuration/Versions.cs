using System.Reflection;
using System.Runtime.InteropServices;
using EtcdNet.Core.Versioning;

namespace EtcdNet.Configuration;

/// <summary>The versions that the program reports.</summary>
public static class Versions
{
    /// <summary>
    /// The etcd release that EtcdNet follows and reports as its version. A member of a cluster whose version is 3.7
    /// reports a 3.7 release instead.
    /// </summary>
    public static string Etcd => EtcdVersion.Server;

    /// <summary>The version of EtcdNet itself.</summary>
    public static string EtcdNet { get; } = Informational().Split('+')[0];

    /// <summary>Revision of the source, when the build knew it.</summary>
    public static string GitSha { get; } = Informational().Split('+') is [_, var sha, ..] ? sha : "not provided";

    /// <summary>Returns the output of <c>--version</c>. Tools parse the first line.</summary>
    public static string Text() =>
        $"""
        etcd Version: {Etcd}
        EtcdNet Version: {EtcdNet}
        Git SHA: {GitSha}
        Runtime: {RuntimeInformation.FrameworkDescription}
        OS/Arch: {Platform}

        """;

    /// <summary>Returns the versions as JSON, with the field names of <c>/version</c>.</summary>
    public static string Json() =>
        $$"""{"etcdserver":{{JsonText.Quote(Etcd)}},"etcdnet":{{JsonText.Quote(EtcdNet)}},"gitSha":{{JsonText.Quote(GitSha)}},"runtime":{{JsonText.Quote(RuntimeInformation.FrameworkDescription)}},"platform":{{JsonText.Quote(Platform)}}}""";

    /// <summary>Returns the CPU architecture by its Go name, such as amd64 or arm64.</summary>
    public static string Architecture() => RuntimeInformation.ProcessArchitecture switch
    {
        System.Runtime.InteropServices.Architecture.X64 => "amd64",
        var other => other.ToString().ToLowerInvariant(),
    };

    private static string Platform => $"{(OperatingSystem.IsLinux() ? "linux" : RuntimeInformation.OSDescription)}/{Architecture()}";

    private static string Informational() =>
        typeof(Versions).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "0.0.0";
}
