using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using EtcdNet.Host.Tests.Backups;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>
/// Backups to S3 with settings from the environment. These tests need server processes: the AWS SDK reads the
/// environment once per process, and it uses reflection that can fail in the native executable only.
/// </summary>
public sealed class S3BackupTests : IAsyncLifetime
{
    private const string Saved = "saved and verified a backup";
    private const string Failed = "failed to save a backup";
    private const string Role = "arn:aws:iam::123456789012:role/backup";
    private const string Keys = $"aws_access_key_id = key\naws_secret_access_key = {AwsServices.Secret}\n";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _home = new();
    private readonly Dictionary<string, string> _environment = [];
    private S3Store _store = null!;
    private S3Store _services = null!;

    public async ValueTask InitializeAsync()
    {
        _store = await S3Store.StartAsync();
        _store.HasObjectLock = true;
        _services = await AwsServices.StartAsync();
        _environment["HOME"] = _home.Path;
        _environment["AWS_EC2_METADATA_DISABLED"] = "true";
        _environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = _services.Url;
        _environment["AWS_ENDPOINT_URL"] = _services.Url;
        _environment["AWS_ENDPOINT_URL_S3"] = _store.Url;
        _environment["no_proxy"] = "none.invalid";
        _environment["http_proxy"] = _environment["https_proxy"] = _environment["all_proxy"] = "";
        _environment["HTTP_PROXY"] = _environment["HTTPS_PROXY"] = _environment["ALL_PROXY"] = "";
    }

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync();
        await _services.DisposeAsync();
        _home.Dispose();
    }

    [Theory]
    [InlineData("variables")]
    [InlineData("web identity")]
    [InlineData("indented profile")]
    [InlineData("named profile")]
    [InlineData("plain heading")]
    [InlineData("plain heading and container")]
    [InlineData("role profile")]
    [InlineData("process")]
    [InlineData("sso")]
    [InlineData("container")]
    [InlineData("credentials file elsewhere")]
    [InlineData("keys and process")]
    [InlineData("process and role")]
    [InlineData("variables and malformed profiles")]
    public async Task Credentials_are_found(string source)
    {
        ServerTarget.RequireEtcdNet();
        Configure(source);
        Assert.Null(await FirstErrorAsync());
        Assert.Single(_store.Objects);
    }

    [Fact]
    public async Task Only_the_store_is_reached_through_the_proxy()
    {
        ServerTarget.RequireEtcdNet();
        Configure("container");
        // The store serves proxy requests itself, and the endpoint would reject them.
        await using S3Store endpoint = await S3Store.StartAsync();
        endpoint.Refusal = 403;
        _environment["http_proxy"] = _store.Url;
        Assert.Null(await FirstErrorAsync("--backup-s3-endpoint", endpoint.Url));
    }

    [Fact]
    public async Task A_bucket_can_be_addressed_by_its_host_name()
    {
        ServerTarget.RequireEtcdNet();
        Configure("variables");
        // The store is also the proxy, so that the name needs no DNS record.
        _environment["http_proxy"] = _store.Url;
        _store.Before = async context =>
        {
            context.Request.Path = "/backups" + context.Request.Path;
            return context.Request.Host.Host != "backups.store.invalid"
                && await S3Store.RejectAsync(context, 403, "SecondLevelDomainForbidden", "Use the bucket's host name");
        };
        Assert.Null(await FirstErrorAsync(
            "--backup-s3-endpoint", "http://store.invalid", "--backup-s3-addressing", "virtual"));
        Assert.StartsWith("prod/default", Assert.Single(_store.Objects).Key, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("flag", "AWS_REGION", "AWS_DEFAULT_REGION")]
    [InlineData("AWS_REGION", "AWS_DEFAULT_REGION")]
    [InlineData("AWS_DEFAULT_REGION", "profile")]
    [InlineData("profile")]
    [InlineData("plain heading")]
    public async Task The_first_region_that_is_set_applies(params string[] places)
    {
        ServerTarget.RequireEtcdNet();
        Configure("variables");
        string Region(string place) => place == places[0] ? "eu-west-1" : "ap-south-1";
        foreach (string place in places)
        {
            if (place == "plain heading")
            {
                _environment["AWS_PROFILE"] = "backups";
                Write(".aws/credentials", $"[backups]\n{Keys}");
            }
            if (place is "profile" or "plain heading")
                Write(".aws/config", $"[{(place == "profile" ? "default" : "backups")}]\nregion = {Region(place)}\n");
            else
                _environment[place == "flag" ? "ETCD_BACKUP_S3_REGION" : place] = Region(place);
        }
        var regions = new ConcurrentBag<string>();
        _store.Before = context =>
        {
            regions.Add(context.Request.Headers.Authorization.ToString().Split('/')[2]);
            return Task.FromResult(false);
        };
        Assert.Null(await FirstErrorAsync());
        Assert.Equal(["eu-west-1"], regions.Distinct());
    }

    [Theory]
    [InlineData("none", "AWS_ACCESS_KEY_ID")]
    [InlineData("unknown profile", "Unable to find the \"missing\" profile")]
    [InlineData("malformed profile", "Line 3:[redacted] in file")]
    [InlineData("failing process", "exit value 3")]
    [InlineData("malformed process output", "malformed JSON")]
    [InlineData("untrusted identity", "Not trusted (AccessDenied, 403)")]
    [InlineData("malformed STS response", "the response is not valid")]
    [InlineData("missing CA bundle", "AWS_CA_BUNDLE")]
    public async Task A_failure_names_its_cause_and_no_secret(string fault, string cause)
    {
        ServerTarget.RequireEtcdNet();
        Break(fault);
        Assert.Contains(cause, await FirstErrorAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_config_file_that_appears_later_is_used_instead_of_the_default_one()
    {
        ServerTarget.RequireEtcdNet();
        Write(".aws/config", "[profile backups]\naws_access_key_id = other\naws_secret_access_key = other\n");
        _environment["AWS_CONFIG_FILE"] = _home.At("late");
        _environment["AWS_PROFILE"] = "backups";
        await using ServerProcess server = await CreateWithDataAsync();
        var failed = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        var saved = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        server.LineWritten = line =>
        {
            if (line.Contains(Failed, StringComparison.Ordinal))
                failed.TrySetResult(line);
            if (line.Contains(Saved, StringComparison.Ordinal))
                saved.TrySetResult(line);
        };
        await server.StartAsync();
        Assert.Contains("Unable to find", await failed.Task.WaitAsync(s_limit), StringComparison.Ordinal);
        Write("late", $"[profile backups]\n{Keys}");
        await saved.Task.WaitAsync(s_limit);
    }

    [Fact]
    public async Task Only_the_CA_bundle_is_trusted()
    {
        ServerTarget.RequireEtcdNet();
        using var trusted = new TestCertificates();
        using var other = new TestCertificates("other");
        (string certificate, string key) = trusted.Issue("store");
        using X509Certificate2 served = X509Certificate2.CreateFromPemFile(certificate, key);
        await using S3Store store = await S3Store.StartAsync(served);
        Configure("variables");
        _environment["AWS_CA_BUNDLE"] = trusted.Authority;
        Assert.Null(await FirstErrorAsync("--backup-s3-endpoint", store.Url));
        _environment["AWS_CA_BUNDLE"] = other.Authority;
        _environment["AWS_MAX_ATTEMPTS"] = "1";
        Assert.Contains("SSL", await FirstErrorAsync("--backup-s3-endpoint", store.Url), StringComparison.Ordinal);
    }

    [Fact]
    public async Task AWS_MAX_ATTEMPTS_limits_the_retries()
    {
        ServerTarget.RequireEtcdNet();
        Configure("variables");
        _environment["AWS_MAX_ATTEMPTS"] = "2";
        int requests = 0;
        _store.Before = context =>
        {
            Interlocked.Increment(ref requests);
            return S3Store.RejectAsync(context, 500, "InternalError", "try again");
        };
        Assert.EndsWith("try again (InternalError, 500)", await FirstErrorAsync(), StringComparison.Ordinal);
        Assert.Equal(2, requests);
    }

    [Fact]
    public async Task A_hung_credential_service_delays_neither_startup_nor_shutdown()
    {
        ServerTarget.RequireEtcdNet();
        Configure("web identity");
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _services.Before = async context =>
        {
            asked.TrySetResult();
            await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return true;
        };
        await using ServerProcess server = await CreateWithDataAsync();
        await server.StartAsync();
        await asked.Task.WaitAsync(s_limit);
        using var client = new EtcdClient(server.ClientUrl);
        await client.PutAsync("k", "v");
        await server.TerminateAsync();
        Assert.DoesNotContain(Failed, server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_revert_reads_the_bucket()
    {
        ServerTarget.RequireEtcdNet();
        Configure("variables");
        await using ServerProcess server = CreateServer(ServerPlace.OnLoopback("default"), null, "--backup-log");
        await server.StartAsync();
        await Deadline.UntilAsync(() => Task.FromResult(server.Log.Contains(Saved, StringComparison.Ordinal)), s_limit);
        Assert.Equal(0, (await RunAsync("put k old")).ExitCode);
        Assert.Equal(0, (await RunAsync("put k new")).ExitCode);
        await Deadline.UntilAsync(
            async () => (await RunAsync("revert k --to-revision 2 --source s3://backups/prod --yes")).ExitCode == 0,
            s_limit);
        Assert.Equal("k\nold\n", (await RunAsync("get k")).Output);
        Assert.Contains("{\"key\":\"k\",\"value\":\"old\"}",
            (await RunAsync("dump k --to-revision 2 --source s3://backups/prod")).Output, StringComparison.Ordinal);

        Task<CommandResult> RunAsync(string words) => Command.RunAsync(
            ServerTarget.EtcdNet.Binary, [.. words.Split(' '), "--endpoints", server.Endpoint], null, _environment);
    }

    private void Configure(string source)
    {
        switch (source)
        {
            case "variables":
                // Variables that were filled from files end with a newline.
                _environment["AWS_ACCESS_KEY_ID"] = "key\n";
                _environment["AWS_SECRET_ACCESS_KEY"] = AwsServices.Secret + "\r\n";
                _environment["AWS_SESSION_TOKEN"] = AwsServices.SessionToken + "\n";
                // A custom endpoint overrides these.
                _environment["AWS_USE_FIPS_ENDPOINT"] = _environment["AWS_USE_DUALSTACK_ENDPOINT"] = "true";
                break;
            case "web identity":
                _environment["AWS_WEB_IDENTITY_TOKEN_FILE"] = Write("token", AwsServices.IdentityToken);
                _environment["AWS_ROLE_ARN"] = Role;
                break;
            case "indented profile":
                _environment["AWS_SHARED_CREDENTIALS_FILE"] = Write("keys", $"[default]\n{Keys}".Replace("\n", "\n  "));
                break;
            case "named profile":
                Write(".aws/credentials", $"# mine\n\n[ backups ]\n; old = 1\n{Keys}".ReplaceLineEndings("\r\n"));
                Write(".aws/config", "[profile backups]\ns3 =\n  max_concurrent_requests = 4\n");
                _environment["AWS_PROFILE"] = "backups";
                break;
            case "role profile":
                Write(".aws/credentials", "[base]\naws_access_key_id = source\naws_secret_access_key = secret\n");
                Write(".aws/config", $"[default]\nrole_arn = {Role}\nsource_profile = base\n");
                break;
            case "process":
                UseProcess($"cat {Write("keys.json", AwsServices.CredentialsJson)}");
                break;
            case "sso":
                UseSso();
                break;
            case "container":
                _environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = _services.Url + "/container";
                _environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = Write("token", AwsServices.IdentityToken);
                break;
            default:
                ConfigureUnusual(source);
                break;
        }
    }

    /// <summary>Settings that the SDK's default chain would reject or skip.</summary>
    private void ConfigureUnusual(string source)
    {
        switch (source)
        {
            case "credentials file elsewhere":
                Configure("process");
                _environment["AWS_SHARED_CREDENTIALS_FILE"] = Write("secrets/credentials", "");
                Write("secrets/config", "[default]\ncredential_process = exit 3\n");
                break;
            case "plain heading":
                Write(".aws/config", $"[backups]\n{Keys}");
                _environment["AWS_PROFILE"] = "backups";
                break;
            case "plain heading and container":
                Configure("container");
                Write(".aws/config", "[backups]\nregion = eu-west-1\n");
                _environment["AWS_PROFILE"] = "backups";
                break;
            case "keys and process":
                Write(".aws/credentials", $"[default]\n{Keys}");
                UseProcess("exit 3");
                break;
            case "process and role":
                Configure("process");
                Write(".aws/credentials", $"[default]\nrole_arn = {Role}\n");
                break;
            case "variables and malformed profiles":
                Configure("variables");
                Break("malformed profile");
                _environment["AWS_CONFIG_FILE"] = Write("config", "[default]\nmalformed\n");
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(source));
        }
    }

    private void Break(string fault)
    {
        switch (fault)
        {
            case "unknown profile":
                _environment["AWS_PROFILE"] = "missing";
                break;
            case "malformed profile":
                Write(".aws/credentials", $"[default]\naws_access_key_id = key\nsecret {AwsServices.Secret}\n");
                break;
            case "failing process":
                UseProcess("exit 3");
                break;
            case "malformed process output":
                UseProcess($"echo token {AwsServices.Secret}");
                break;
            case "untrusted identity":
                Configure("web identity");
                Write("token", "another.token");
                break;
            case "malformed STS response":
                Configure("web identity");
                _services.Before = context => S3Store.RespondAsync(context, $"<A><{AwsServices.Secret}></A>");
                break;
            case "missing CA bundle":
                Configure("variables");
                _environment["AWS_CA_BUNDLE"] = _home.At("missing.pem");
                break;
        }
    }

    private void UseProcess(string command) => Write(".aws/config", $"[default]\ncredential_process = {command}\n");

    [SuppressMessage("Security", "CA5350", Justification = "The AWS tools name the token cache by SHA-1.")]
    private void UseSso()
    {
        Write(".aws/config", $"""
            [default]
            sso_session = corp
            sso_account_id = 123456789012
            sso_role_name = backup
            [sso-session corp]
            sso_region = us-east-1
            sso_start_url = {_services.Url}/start
            """);
        Write($".aws/sso/cache/{Convert.ToHexStringLower(SHA1.HashData("corp"u8))}.json", $$"""
            { "accessToken": "{{AwsServices.IdentityToken}}", "expiresAt": "2099-01-01T00:00:00Z",
              "region": "us-east-1", "startUrl": "{{_services.Url}}/start" }
            """);
    }

    private string Write(string name, string text)
    {
        string path = _home.At(name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }

    private ServerProcess CreateServer(ServerPlace place, string? data, params string[] flags) => ServerProcess.Create(
        ServerTarget.UnderTest, place with { Environment = _environment }, data,
        ["--backup-interval", "1h", "--backup-s3-bucket", "backups/prod", .. flags]);

    /// <summary>Creates a member that has run before. One without data waits until it can list the bucket.</summary>
    private async Task<ServerProcess> CreateWithDataAsync(params string[] flags)
    {
        (ServerPlace place, string data) = (ServerPlace.OnLoopback("default"), _home.At($"{Guid.NewGuid():N}"));
        await using (ServerProcess first = ServerProcess.Create(ServerTarget.UnderTest, place, data))
            await first.StartAsync();
        return CreateServer(place, data, flags);
    }

    /// <summary>Runs a server until its first backup has ended; returns the error, or null for success.</summary>
    private async Task<string?> FirstErrorAsync(params string[] flags)
    {
        await using ServerProcess server = await CreateWithDataAsync(flags);
        var result = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        server.LineWritten = line =>
        {
            if (line.Contains(Saved, StringComparison.Ordinal) || line.Contains(Failed, StringComparison.Ordinal))
                result.TrySetResult(line);
        };
        await server.StartAsync();
        using JsonDocument entry = JsonDocument.Parse(await result.Task.WaitAsync(s_limit));
        foreach (string secret in new[] { AwsServices.Secret, AwsServices.SessionToken, AwsServices.IdentityToken })
            Assert.DoesNotContain(secret, server.Log, StringComparison.Ordinal);
        return entry.RootElement.TryGetProperty("error", out JsonElement error) ? error.GetString() : null;
    }
}
