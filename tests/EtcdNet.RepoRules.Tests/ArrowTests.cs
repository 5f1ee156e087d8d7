using System.Xml.Linq;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Projects refer to each other as drawn in src/README.md, and to no package that is not theirs.</summary>
public sealed class ArrowTests
{
    public static TheoryData<string, string[], string[]> Rooms => new()
    {
        { "EtcdNet.Protocol", [], ["Google.Protobuf", "Grpc.Tools"] },
        { "EtcdNet.Raft", [], ["Microsoft.CodeAnalysis.BannedApiAnalyzers"] },
        { "EtcdNet.StateMachine", ["EtcdNet.Protocol"], ["Microsoft.CodeAnalysis.BannedApiAnalyzers"] },
        { "EtcdNet.Storage", ["EtcdNet.Raft", "EtcdNet.StateMachine"], ["Microsoft.FASTER.Core"] },
        { "EtcdNet.Server", ["EtcdNet.StateMachine", "EtcdNet.Storage"], ["BCrypt.Net-Next", "Microsoft.Extensions.Http", "Microsoft.IdentityModel.JsonWebTokens", "Serilog", "prometheus-net"] },
        { "EtcdNet.Http2", [], [] },
        { "EtcdNet.Grpc", ["EtcdNet.Http2"], ["Google.Protobuf", "Grpc.AspNetCore"] },
        { "EtcdNet.Peer", ["EtcdNet.Server"], [] },
        {
            "EtcdNet.Host", ["EtcdNet.Grpc", "EtcdNet.Peer", "EtcdNet.Server"],
            [
                "AWSSDK.S3", "AWSSDK.SSO", "AWSSDK.SSOOIDC", "AWSSDK.SecurityToken",
                "DnsClient", "Grpc.AspNetCore.Server.Reflection", "Grpc.Net.Client", "Serilog", "YamlDotNet",
                "prometheus-net.AspNetCore",
            ]
        },
        // Its package holds all of the above, and has to name what they use.
        {
            "EtcdNet.Embedded", ["EtcdNet.Host"],
            [
                "AWSSDK.S3", "AWSSDK.SSO", "AWSSDK.SSOOIDC", "AWSSDK.SecurityToken",
                "BCrypt.Net-Next", "DnsClient", "Google.Protobuf", "Grpc.AspNetCore",
                "Grpc.AspNetCore.Server.Reflection", "Grpc.Net.Client", "Microsoft.FASTER.Core",
                "Microsoft.IdentityModel.JsonWebTokens", "Serilog", "YamlDotNet", "prometheus-net",
                "prometheus-net.AspNetCore",
            ]
        },
    };

    [Theory]
    [MemberData(nameof(Rooms))]
    public void A_project_uses_only_what_it_may(string project, string[] projects, string[] packages)
    {
        XDocument file = XDocument.Load(Path.Combine(Repository.Root, "src", project, project + ".csproj"));
        IEnumerable<string?> found = References(file, "ProjectReference").Select(Path.GetFileNameWithoutExtension);
        Assert.Equal(projects, found.Order(StringComparer.Ordinal));
        Assert.Empty(References(file, "PackageReference").Except(packages));
    }

    [Fact]
    public void Every_room_is_on_the_plan()
    {
        IEnumerable<string?> folders = Directory.GetDirectories(Path.Combine(Repository.Root, "src")).Select(Path.GetFileName);
        IEnumerable<string?> planned = Rooms.Select(static row => (string?)row[0]);
        Assert.Equal(planned.Order(StringComparer.Ordinal), folders.Order(StringComparer.Ordinal));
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
