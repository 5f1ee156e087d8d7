using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Cli.Commands;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Certificates;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests how client commands find their endpoints in DNS. No test connects to an endpoint.</summary>
public sealed class ClientDiscoveryTests : IDisposable
{
    private const string Both = "https://secure.example.test:1 http://plain.example.test:2";

    private readonly MockNameServer _dns = new();

    public ClientDiscoveryTests()
    {
        _dns.AddService("_etcd-client-ssl._tcp.example.test", "secure.example.test", 1);
        _dns.AddService("_etcd-client._tcp.example.test", "plain.example.test", 2);
        _dns.AddService("_etcd-client._tcp.example.test", "user@other.example.test", 2);
        _dns.AddService("_etcd-client-blue._tcp.example.test", "blue.example.test", 3);
    }

    public void Dispose() => _dns.Dispose();

    [Theory]
    [InlineData("", "-d example.test", Both)]
    [InlineData("", "--discovery-srv example.test --endpoints given.test:4", Both)]
    [InlineData("", "-d example.test --discovery-srv-name blue", "http://blue.example.test:3")]
    [InlineData("", "-d example.test --insecure-discovery=false", "https://secure.example.test:1")]
    [InlineData("example.test", "-w json", Both)]
    [InlineData("example.test", "--endpoints given.test:4", "http://given.test:4")]
    public async Task The_endpoints_come_from_SRV_records(string variable, string arguments, string expected) =>
        Assert.Equal(expected, string.Join(' ', (await ReadAsync(variable, arguments.Split(' '))).Endpoints));

    [Theory]
    [InlineData("--discovery-srv-name=red")]
    [InlineData("--discovery-srv-name=blue", "--insecure-discovery=false")]
    public async Task A_lookup_without_usable_records_does_not_select_the_default_endpoint(params string[] arguments)
    {
        IOException error = await Assert.ThrowsAsync<IOException>(() => ReadAsync("example.test", arguments));
        Assert.Contains("no usable SRV record for _etcd-client-ssl-", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Secure_discovery_requires_a_certificate_for_the_domain()
    {
        using var ca = new TestCertificates();
        SslClientAuthenticationOptions tls =
            ClientTls.Load(await ReadAsync("example.test", ["--insecure-discovery=false", "--cacert", ca.Authority]));

        Assert.True(Verify("example.test"));
        Assert.Throws<AuthenticationException>(() => Verify("secure.example.test"));

        bool Verify(string name)
        {
            string file = ca.Issue(name, new CertificateWishes { Names = [name] }).Certificate;
            using var certificate = X509Certificate2.CreateFromPem(File.ReadAllText(file));
            using var connection = new SslStream(new MemoryStream());
            return tls.RemoteCertificateValidationCallback!(connection, certificate, null, SslPolicyErrors.None);
        }
    }

    private Task<ClientOptions> ReadAsync(string variable, string[] arguments)
    {
        Command command = StatusCommand.Definition;
        var values = new FlagValues(command.FlagsByName);
        var environment = new Dictionary<string, string> { ["ETCDCTL_DISCOVERY_SRV"] = variable };
        var terminal = new CommandTerminal(environment, TextReader.Null, TextWriter.Null, TextWriter.Null)
        {
            Resolver = _dns.Lookup,
        };
        var call = new CommandCall(CommandArguments.Read(command, arguments, values)!, values, terminal);
        return ClientCommand.ReadOptionsAsync(call, command.Flags);
    }
}
