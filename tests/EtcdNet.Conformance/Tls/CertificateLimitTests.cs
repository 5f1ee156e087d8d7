using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Tls;

/// <summary>Tests the policy file's limits for a client that is identified by its certificate.</summary>
public sealed class CertificateLimitTests : IDisposable
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");
    private readonly TestCertificates _authority = new();

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task The_byte_rate_of_a_common_name_limits_its_reads_and_watches_but_not_its_deletions()
    {
        string policy = _authority.At("policy.yml");
        await File.WriteAllTextAsync(policy, "clients:\n  slow: {bytes-per-second: 1000}\n");
        await using SecureServer server = await SecureServer.StartAsync(
            ServerTarget.EtcdNet, _authority, "--trusted-ca-file", _authority.Authority, "--client-cert-auth",
            "--etcdnet-policy-file", policy);
        using EtcdClient slow = Connect(server, "slow"), other = Connect(server, "other");
        using GrpcStream<WatchRequest, WatchResponse> watch = slow.Watch();
        watch.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
        Assert.False((await watch.NextAsync()).Canceled);

        // This event uses the client's byte rate for several minutes.
        _ = (await other.PutAsync("k", new string('v', 500_000))).Answer;
        Assert.Single((await watch.NextAsync()).Events);
        GrpcReply<RangeResponse> rejected = await slow.RangeAsync("k");
        Assert.Equal(GrpcStatus.ResourceExhausted, rejected.Status);
        Assert.Equal("etcdnet: limit exceeded: bytes-per-second is 1000 for client \"slow\"", rejected.Message);
        Assert.Equal(GrpcStatus.OK, (await other.RangeAsync("k")).Status);
        await CheckDeletionsAsync(slow);

        // The deletion's event must wait for the reload, after which reads succeed too.
        await File.WriteAllTextAsync(policy, "{}");
        Assert.Single((await watch.NextAsync()).Events);
        Assert.Equal(GrpcStatus.OK, (await slow.RangeAsync("k")).Status);
    }

    private static async Task CheckDeletionsAsync(EtcdClient exhausted)
    {
        var delete = new DeleteRangeRequest { Key = s_key };
        var readsInstead = new TxnRequest
        {
            Success = { new RequestOp { RequestRange = new RangeRequest { Key = s_key } } },
            Failure = { new RequestOp { RequestDeleteRange = delete } },
        };
        Assert.Equal(GrpcStatus.OK, (await exhausted.TxnAsync(readsInstead)).Status);
        Assert.Equal(GrpcStatus.ResourceExhausted, (await exhausted.TxnAsync(readsInstead)).Status);
        Assert.Equal(1, (await exhausted.DeleteAsync(delete)).Answer.Deleted);
        Assert.Equal(0, (await exhausted.DeleteAsync(delete)).Answer.Deleted);
    }

    private EtcdClient Connect(SecureServer server, string name)
    {
        (string certificate, string key) = _authority.Issue(name);
        return new EtcdClient(new Uri(server.Url), new SslClientAuthenticationOptions
        {
            ClientCertificates = new X509CertificateCollection { X509Certificate2.CreateFromPemFile(certificate, key) },
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { _authority.Certificate },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        });
    }
}
