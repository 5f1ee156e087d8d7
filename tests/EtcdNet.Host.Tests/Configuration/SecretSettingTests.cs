using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Sets secrets through each source, rightly and wrongly, and searches what is said about them.</summary>
public sealed class SecretSettingTests : IDisposable
{
    private const string Canary = "canary";
    private const string Key = $"-----BEGIN EC PRIVATE KEY-----\n{Canary}\n-----END EC PRIVATE KEY-----";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("discovery-password", Canary)]
    [InlineData("discovery-user", $"me:{Canary}")]
    [InlineData("discovery-token", Canary)]
    [InlineData("discovery", $"http://127.0.0.1:1/{Canary}")]
    [InlineData("discovery-proxy", $"http://me:{Canary}@127.0.0.1:1")]
    [InlineData("discovery-endpoints", $"me:{Canary}@127.0.0.1:1")]
    [InlineData("auth-token", Canary)]
    [InlineData("auth-token", $"jwt,{Canary}")]
    [InlineData("auth-token", $"jwt,sign-method=HS256,priv-key={Canary}")]
    [InlineData("auth-token", $"jwt,sign-method=HS256,priv-key={Canary}==")]
    [InlineData("auth-token", $"jwt,sign-method=HS256,secret={Canary}")]
    [InlineData("peer-key-file", Key)]
    [InlineData("key-file", Key)]
    [InlineData("listen-metrics-urls", $"http://me:{Canary}/{Canary}@127.0.0.1:1")]
    [InlineData("initial-cluster", $"default=http://me:{Canary}@127.0.0.1:1")]
    [InlineData("etcdnet-join", $"http://127.0.0.1:1?token={Canary}")]
    [InlineData("backup-s3-endpoint", $"http://me:{Canary}@127.0.0.1:1/?X-Amz-Signature={Canary}")]
    [InlineData("backup-s3-bucket", $"s3://me:{Canary}/{Canary}@bucket")]
    [InlineData("distributed-tracing-address", $"me:{Canary}@127.0.0.1:1")]
    [InlineData("experimental-distributed-tracing-address", $"http://127.0.0.1:1/?key={Canary}")]
    [InlineData("etcdnet-join-token-file", Canary)]
    [InlineData("etcdnet-join-token-file", $"/{Canary}+/{Canary}==")]
    [InlineData("listen-client-urls", $"http://me:{Canary},{Canary}@127.0.0.1:1")]
    [InlineData("listen-client-urls", $"http://me:{Canary} {Canary}@127.0.0.1:1")]
    [InlineData("etcdnet-join", $"http://127.0.0.1:1,http://me:a@{Canary}, {Canary}@127.0.0.1:2")]
    [InlineData("initial-cluster", $"default=http://me:{Canary},{Canary}= {Canary}@127.0.0.1:1")]
    [InlineData("discovery-endpoints", $"me:{Canary}, {Canary} {Canary}@127.0.0.1:1")]
    [InlineData("backup-s3-endpoint", $"http://me:{Canary}, {Canary}@127.0.0.1:1")]
    [InlineData("backup-s3-endpoint", $"me:{Canary}, {Canary}@127.0.0.1:1")]
    [InlineData("distributed-tracing-address", $"me:{Canary}, {Canary}@127.0.0.1:1")]
    public void No_source_shows_a_secret(string name, string value)
    {
        Flag flag = FlagTable.ByName[name];
        string file = _directory.At("etcd.yml"), quoted = JsonText.Quote(value);
        File.WriteAllText(file, $"{flag.YamlPath}: {quoted}\n{flag.YamlPath}: {quoted}\nmisspelled: {quoted}\n");
        Dictionary<string, string> variables = new() { [flag.EnvironmentName] = value, ["ETCD_MISSPELLED"] = value };
        string[] used = ["--enable-distributed-tracing", "--peer-cert-file=c"];
        string[] others = ["--etcdnet-join=http://127.0.0.1:1", "--discovery-token=t", "--backup-s3-bucket=b"];
        string[] outputs =
        [
            Outputs([], $"--{name}={value}"), Outputs([], "-" + name, value), Outputs(variables),
            Outputs(variables, used[0]), Outputs(variables, used[1]), Outputs([], "--config-file", file),
            Outputs(variables, $"--{name}={value}"), Outputs(variables, $"--{name}={value}", "--config-file", file),
            Outputs([], $"---{name}={value}"), Outputs([], $"--{name}x={value}"),
            .. others.Select(other => Outputs(variables, other)),
        ];
        Assert.All(outputs, static output => Assert.DoesNotContain(Canary, output, StringComparison.Ordinal));
        Assert.Contains(name, outputs[0] + outputs[2], StringComparison.Ordinal);
    }

    [Fact]
    public void An_error_quotes_the_path_of_a_password_but_not_a_password_in_its_place()
    {
        const string Variable = "ETCD_ROOT_PASSWORD_FILE";
        string output = Outputs(new() { [Variable] = Canary }), path = _directory.At("missing");
        Assert.Contains($"invalid value for {Variable}: no such file", output, StringComparison.Ordinal);
        Assert.DoesNotContain(Canary, output, StringComparison.Ordinal);
        Assert.Contains("missing: no such file", Outputs(new() { [Variable] = path }), StringComparison.Ordinal);
    }

    [Fact]
    public void A_joining_member_does_not_take_the_discovery_token_for_the_cluster_token()
    {
        File.WriteAllText(_directory.At("token"), new string('x', 32));
        Starter run = Starter.Run(
            "--etcdnet-join=http://localhost:2380", $"--etcdnet-join-token-file={_directory.At("token")}",
            $"--discovery-token={Canary}", "--discovery-endpoints=127.0.0.1:1", "--initial-cluster-token=own");
        Assert.Equal("own", run.Options.Member.ClusterToken);
    }

    [Fact]
    public void A_password_that_became_two_arguments_is_not_quoted() => Assert.Contains(
        "\\\"***\\\" is not a valid", Outputs([], "--discovery-password=a", Canary), StringComparison.Ordinal);

    [Theory]
    [InlineData($"password:{Canary}\nname: a")]
    [InlineData($"password: *{Canary}")]
    [InlineData($"password: !{Canary}!x y")]
    [InlineData($"password: @{Canary}")]
    [InlineData($"password: \"{Canary}\\q\"")]
    [InlineData($"password: {Canary}: {Canary}")]
    [InlineData($"ETCD_ROOT_PASSWORD={Canary}")]
    public void A_syntax_error_quotes_nothing(string text) =>
        Assert.DoesNotContain(Canary, ReadFile.Refusal(text), StringComparison.Ordinal);

    /// <summary>Returns the startup log, the command line of /debug/vars and the report of config check.</summary>
    private static string Outputs(Dictionary<string, string> variables, params string[] arguments)
    {
        Starter run = Starter.RunWith(variables, arguments);
        string output = run.Error + string.Join(' ', run.Result.Source?.RedactedArguments ?? []);
        var values = new FlagValues();
        try
        {
            ArgumentParser.Parse(arguments, values);
            return output + ReportFormatter.Json(ConfigurationReport.Of(values, variables, withDefaults: true));
        }
        catch (ConfigurationException error)
        {
            return output + error.Message;
        }
    }
}
