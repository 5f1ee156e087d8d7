using System.Xml.Linq;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Each project references only the projects and packages that are listed here.</summary>
public sealed class ProjectDependencyTests
{
    public static TheoryData<string, string[], string[]> Projects => new()
    {
        { "EtcdNet.Protocol", [], ["Google.Protobuf", "Grpc.Tools"] },
        { "EtcdNet.Raft", ["EtcdNet.Protocol"], [] },
        { "EtcdNet.StateMachine", ["EtcdNet.Memory", "EtcdNet.Protocol"], [] },
        { "EtcdNet.Storage", ["EtcdNet.Raft", "EtcdNet.StateMachine"], ["Microsoft.FASTER.Core"] },
        { "EtcdNet.Runtime", [], [] },
        { "EtcdNet.Memory", ["EtcdNet.Runtime"], [] },
        {
            "EtcdNet.Core", ["EtcdNet.Memory", "EtcdNet.StateMachine", "EtcdNet.Storage"],
            [
                "BouncyCastle.Cryptography", "Microsoft.Extensions.Http", "Microsoft.IdentityModel.JsonWebTokens",
                "Serilog", "prometheus-net",
            ]
        },
        { "EtcdNet.Transport", ["EtcdNet.Memory"], ["Google.Protobuf", "Grpc.AspNetCore"] },
        { "EtcdNet.Peer", ["EtcdNet.Core"], [] },
        {
            "EtcdNet.Operations", ["EtcdNet.Core", "EtcdNet.Peer"],
            ["AWSSDK.S3", "AWSSDK.SSO", "AWSSDK.SSOOIDC", "AWSSDK.SecurityToken"]
        },
        { "EtcdNet.Platform", ["EtcdNet.Memory"], ["Serilog"] },
        { "EtcdNet.Configuration", ["EtcdNet.Operations"], ["YamlDotNet"] },
        { "EtcdNet.Tls", ["EtcdNet.Configuration", "EtcdNet.Platform"], ["BouncyCastle.Cryptography"] },
        {
            "EtcdNet.Observability", ["EtcdNet.Configuration", "EtcdNet.Platform", "EtcdNet.Transport"],
            ["OpenTelemetry.Exporter.OpenTelemetryProtocol"]
        },
        { "EtcdNet.Client", ["EtcdNet.Protocol"], ["Google.Protobuf", "Grpc.Net.Client", "Grpc.Tools"] },
        {
            "EtcdNet.Client.Extensions", ["EtcdNet.Client"],
            [
                "Microsoft.Extensions.Configuration", "Microsoft.Extensions.Diagnostics.HealthChecks",
                "Microsoft.Extensions.ServiceDiscovery",
            ]
        },
        { "EtcdNet.CommandClient", ["EtcdNet.Client", "EtcdNet.Tls"], [] },
        {
            "EtcdNet.Api", ["EtcdNet.Observability", "EtcdNet.Tls"],
            ["Grpc.AspNetCore.Server.Reflection", "prometheus-net.AspNetCore"]
        },
        { "EtcdNet.Hosting", ["EtcdNet.Api", "EtcdNet.CommandClient"], [] },
        { "EtcdNet.Cli", ["EtcdNet.Hosting"], ["DiffPlex", "Microsoft.Extensions.Hosting.Systemd", "Spectre.Console"] },
        { "EtcdNet.Host", ["EtcdNet.Cli"], [] },
        // The NuGet package contains the server's libraries, so it must list their dependencies.
        {
            "EtcdNet.Embedded", ["EtcdNet.Client", "EtcdNet.Hosting"],
            [
                "AWSSDK.S3", "AWSSDK.SSO", "AWSSDK.SSOOIDC", "AWSSDK.SecurityToken",
                "BouncyCastle.Cryptography", "Google.Protobuf", "Grpc.AspNetCore",
                "Grpc.AspNetCore.Server.Reflection", "Grpc.Net.Client", "Microsoft.FASTER.Core",
                "Microsoft.IdentityModel.JsonWebTokens", "OpenTelemetry.Exporter.OpenTelemetryProtocol", "Serilog",
                "YamlDotNet", "prometheus-net", "prometheus-net.AspNetCore",
            ]
        },
    };

    [Theory]
    [MemberData(nameof(Projects))]
    public void A_project_uses_only_what_it_may(string project, string[] projects, string[] packages)
    {
        XDocument file = XDocument.Load(Path.Combine(Repository.Root, "src", project, project + ".csproj"));
        IEnumerable<string?> found = References(file, "ProjectReference").Select(Path.GetFileNameWithoutExtension);
        Assert.Equal(projects, found.Order(StringComparer.Ordinal));
        Assert.Empty(References(file, "PackageReference").Except(packages));
    }

    [Fact]
    public void Every_project_is_listed()
    {
        IEnumerable<string?> folders =
            Directory.GetDirectories(Path.Combine(Repository.Root, "src"), "EtcdNet.*").Select(Path.GetFileName);
        IEnumerable<string?> planned = Projects.Select(static row => row.Data.Item1);
        Assert.Equal(planned.Order(StringComparer.Ordinal), folders.Order(StringComparer.Ordinal));
    }

    /// <summary>Offline tools need Core's internal types, so the compiler cannot enforce this rule.</summary>
    [Fact]
    public void Operator_features_see_a_running_member_only_through_its_view()
    {
        string[] files = [.. Repository.SourceFiles("src/EtcdNet.Operations")];
        string[] hidden = ["RunningMember", "MemberCore", "EtcdNet.Core.Wiring"];
        Assert.NotEmpty(files);
        Assert.DoesNotContain(files, path => Repository.Lines(path).Any(line => hidden.Any(line.Contains)));
    }

    [Fact]
    public void Versions_stand_in_one_place()
    {
        foreach (string path in Directory.EnumerateFiles(Repository.Root, "*.csproj", SearchOption.AllDirectories))
        {
            XDocument file = XDocument.Load(path);
            Assert.All(file.Descendants("PackageReference"), reference => Assert.Null(reference.Attribute("Version")));
        }
    }

    private static IEnumerable<string> References(XDocument file, string kind) =>
        file.Descendants(kind).Attributes("Include").Select(static name => name.Value);
}
