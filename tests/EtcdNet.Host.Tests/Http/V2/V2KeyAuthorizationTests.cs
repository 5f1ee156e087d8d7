using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Api.V2;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Options;
using EtcdNet.Memory;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing.Processes;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Serilog.Core;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Host.Tests.Http.V2;

/// <summary>Tests the permission checks of /v2/keys for clients that present a certificate.</summary>
public sealed class V2KeyAuthorizationTests
{
    [Fact]
    public async Task A_verified_certificate_identifies_the_user_with_its_common_name()
    {
        using var directory = new TempDirectory();
        await using RunningMember member = await StartAsync(directory);
        using X509Certificate2 ann = Certificate("ann"), unknown = Certificate("bob");

        Assert.Equal(200, await GetAsync(member, "/app/k", "", () => ann));
        Assert.Equal(401, await GetAsync(member, "/other", "", () => ann));
        Assert.Equal(401, await GetAsync(member, "/app/k", "", () => unknown));
        Assert.Equal(401, await GetAsync(member, "/app/k", "", () => null));
        Assert.Equal(401, await GetAsync(member, "/app/k", "", () => ann, clientCertAuth: false));
    }

    [Fact]
    public async Task A_permission_that_is_revoked_during_a_quorum_read_denies_the_response()
    {
        const string Query = "?quorum=true&recursive=true";
        using var directory = new TempDirectory();
        await using RunningMember member = await StartAsync(directory);
        using X509Certificate2 ann = Certificate("ann");

        Assert.Equal(200, await GetAsync(member, "/app/k", Query, () => ann));
        Assert.Equal(401, await GetAsync(member, "/app/k", Query, RevokeAfterSecondRead));
        Assert.Equal(2, member.V2.Store.RecursiveReadTotal);

        // Every permission check asks for the certificate. Only the reads of the key itself are recursive.
        X509Certificate2 RevokeAfterSecondRead()
        {
            if (member.V2.Store.RecursiveReadTotal == 2)
                member.V2.Store.Apply(new Request { Method = "DELETE", Path = V2AuthRecords.Roles + "app" });
            return ann;
        }
    }

    [Fact]
    public async Task Only_large_responses_wait_for_memory_and_their_permission_is_checked_again()
    {
        using var directory = new TempDirectory();
        await using RunningMember member = await StartAsync(directory);
        using X509Certificate2 ann = Certificate("ann");
        var large = new Request { Method = "PUT", Path = "/1/app/large", Val = new string('v', 70_000) };
        await member.V2.DoAsync(large, CancellationToken.None);

        KeysEndpoint keys = CreateEndpoint(member);
        var memory = new TestBudget();
        memory.Fill();
        Assert.Equal(200, await SendAsync(keys, "GET", "/app/k", "", () => ann, memory));
        Task[] rejected =
        [
            SendAsync(keys, "GET", "/app/", "", () => ann, memory),
            SendAsync(keys, "GET", "/app/large", "", () => ann, memory),
            SendAsync(keys, "DELETE", "/app/large", "?prevValue=other", () => ann, memory),
        ];
        await memory.RejectAsync(rejected.Length);
        foreach (Task request in rejected)
            await Assert.ThrowsAsync<MemoryBudgetException>(() => request);

        Task<int> waiting = SendAsync(keys, "GET", "/app/", "", () => ann, memory);
        var revoke = new Request { Method = "DELETE", Path = V2AuthRecords.Roles + "app" };
        await member.V2.DoAsync(revoke, CancellationToken.None);
        Assert.False(waiting.IsCompleted);
        memory.Free();
        Assert.Equal(401, await waiting);
    }

    [Fact]
    public async Task A_delete_that_could_only_remove_a_forbidden_plain_key_is_not_proposed()
    {
        using var directory = new TempDirectory();
        await using RunningMember member = await StartAsync(directory);
        using X509Certificate2 ann = Certificate("ann");
        KeysEndpoint keys = CreateEndpoint(member);

        Assert.Equal(403, await SendAsync(keys, "DELETE", "/app/", "", () => ann));

        Assert.Equal(0UL, member.V2.Store.Statistics().Single(static counter => counter.Key == "deleteFail").Value);
        Assert.Equal(200, await SendAsync(keys, "DELETE", "/app/", "?recursive=true", () => ann));
    }

    /// <summary>Starts a member with v2 authentication and a user who may access only /app/*.</summary>
    internal static async Task<RunningMember> StartAsync(TempDirectory directory)
    {
        var options = new MemberOptions
        {
            Name = "m",
            DataDirectory = directory.At("data"),
            PeerUrls = [$"http://127.0.0.1:{FreePorts.Take(1)[0]}"],
            ClientUrls = [],
            UnsafeNoSync = true,
            LogSegmentBytes = 512 << 10,
            Store = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 },
        };
        RunningMember member = RunningMember.Open(
            options, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        await member.StartAsync(CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(60));
        await SetAsync("/1/app/k", "v");
        await SetAsync(V2AuthRecords.Users + "ann", """{"user":"ann","password":"unused","roles":["app"]}""");
        await SetAsync(
            V2AuthRecords.Roles + "app",
            """{"role":"app","permissions":{"kv":{"read":["/app/*"],"write":["/app/*"]}}}""");
        await SetAsync(V2AuthRecords.Enabled, "true");
        return member;

        async Task SetAsync(string path, string value) =>
            await member.V2.DoAsync(new Request { Method = "PUT", Path = path, Val = value }, CancellationToken.None);
    }

    internal static KeysEndpoint CreateEndpoint(RunningMember member, bool clientCertAuth = true)
    {
        var authorizer = new V2Authorizer(member.V2, clientCertAuth, bcryptCost: 4, Logger.None) { Limits = null };
        return new KeysEndpoint(
            member.V2, member.Status, authorizer, TimeProvider.System,
            new V2HttpMetrics(new Prometheus.CollectorRegistry().Factory()), CancellationToken.None);
    }

    /// <summary>Reads a key and returns the HTTP status.</summary>
    private static Task<int> GetAsync(
        RunningMember member, string key, string query, Func<X509Certificate2?> certificate, bool clientCertAuth = true)
    {
        KeysEndpoint keys = CreateEndpoint(member, clientCertAuth);
        return SendAsync(keys, "GET", key, query, certificate);
    }

    /// <summary>Sends a request and returns the HTTP status.</summary>
    private static async Task<int> SendAsync(
        KeysEndpoint keys, string method, string key, string query, Func<X509Certificate2?> certificate,
        TestBudget? memory = null)
    {
        var context = new DefaultHttpContext();
        context.Request.Method = method;
        context.Request.QueryString = new QueryString(query);
        context.Features.Set<ITlsConnectionFeature>(new TlsConnection(certificate));
        await (memory ?? new TestBudget()).RunAsync(context, () => keys.HandleAsync(context, key));
        return context.Response.StatusCode;
    }

    private static X509Certificate2 Certificate(string commonName)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest($"CN={commonName}", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
    }

    private sealed class TlsConnection(Func<X509Certificate2?> certificate) : ITlsConnectionFeature
    {
        public X509Certificate2? ClientCertificate
        {
            get => certificate();
            set => throw new NotSupportedException();
        }

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
            Task.FromResult(certificate());
    }
}
