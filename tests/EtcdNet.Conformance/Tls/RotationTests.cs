using System.Net.Http.Json;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>
/// Repeatedly rotates all certificates and CAs while clients open new connections and keep existing ones.
/// </summary>
public sealed class RotationTests
{
    private const int Rounds = 10;

    [Fact]
    public async Task Certificates_authorities_and_revocations_change_under_load_and_no_request_fails()
    {
        using var files = new TempDirectory();
        var authority = new TestCertificates("authority 0");
        try
        {
            (string bundle, string certificate, string key, string list) = (files.At("ca.pem"), files.At("server.pem"), files.At("server.key"), files.At("crl.pem"));
            TestCertificates.Replace(bundle, await File.ReadAllTextAsync(authority.Authority));
            TestCertificates.Replace(list, await File.ReadAllTextAsync(authority.Revoke()));
            await InstallAsync(authority);
            await using SecureServer server = await SecureServer.StartAsync(
                ServerTarget.UnderTest, authority, "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", bundle, "--client-cert-auth", "--client-crl-file", list);
            var client = new Identity(authority.Issue("client"));
            int opened = 0;
            var lasting = new Identity(authority.Issue("lasting"));
            using HttpClient staying = Client(() => lasting, () => Interlocked.Increment(ref opened));
            await PutAsync(staying, server);

            using var stop = new CancellationTokenSource();
            int[] requests = new int[3];
            Task[] load = [LoadAsync(0, isStaying: true), LoadAsync(1, isStaying: false), LoadAsync(2, isStaying: false)];
            for (int round = 1; round <= Rounds; round++)
            {
                var next = new TestCertificates($"authority {round}");
                TestCertificates.Replace(bundle, await File.ReadAllTextAsync(authority.Authority) + "\n" + await File.ReadAllTextAsync(next.Authority));
                await InstallAsync(next);
                Identity former = Interlocked.Exchange(ref client, new Identity(next.Issue("client")));
                // Let handshakes with the old certificate finish. The next connection uses the new one.
                int[] seen = [.. requests];
                await Deadline.UntilAsync(
                    () => Task.FromResult(requests.Zip(seen).All(static pair => pair.First > pair.Second + 1) || load.Any(static task => task.IsCompleted)), TimeSpan.FromSeconds(20));
                TestCertificates.Replace(list, await File.ReadAllTextAsync(authority.Revoke(former.Files.Certificate)));
                Assert.False(await SecureServer.IsLetInAsync($"{server.Url}/version", next.Authority, former.Files), "revoked");
                TestCertificates.Replace(bundle, await File.ReadAllTextAsync(next.Authority));
                TestCertificates.Replace(list, await File.ReadAllTextAsync(next.Revoke()));
                Assert.False(await SecureServer.IsLetInAsync($"{server.Url}/version", next.Authority, former.Files), "signed by an authority that is trusted no more");
                authority.Dispose();
                authority = next;
            }
            await stop.CancelAsync();
            await Task.WhenAll(load);
            Assert.Equal(1, opened);

            async Task LoadAsync(int number, bool isStaying)
            {
                while (!stop.IsCancellationRequested)
                {
                    using HttpClient? coming = isStaying ? null : Client(() => Volatile.Read(ref client), static () => { });
                    await PutAsync(coming ?? staying, server);
                    Interlocked.Increment(ref requests[number]);
                }
            }

            async Task InstallAsync(TestCertificates issuer)
            {
                (string newCertificate, string newKey) = issuer.Issue("server");
                TestCertificates.Replace(certificate, await File.ReadAllTextAsync(newCertificate));
                TestCertificates.Replace(key, await File.ReadAllTextAsync(newKey));
            }
        }
        finally
        {
            authority.Dispose();
        }
    }

    private static async Task PutAsync(HttpClient client, SecureServer server)
    {
        using HttpResponseMessage answer = await client.PostAsJsonAsync($"{server.Url}/v3/kv/put", new { key = "YQ==", value = "YQ==" });
        answer.EnsureSuccessStatusCode();
    }

    /// <summary>Creates a client that does not verify the server, whose CA changes in every round.</summary>
    private static HttpClient Client(Func<Identity> identity, Action opened) => new(new SocketsHttpHandler
    {
        SslOptions = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = identity().Context,
#pragma warning disable CA5359
            RemoteCertificateValidationCallback = (_, _, _, _) =>
            {
                opened();
                return true;
            },
#pragma warning restore CA5359
        },
    });

    private sealed class Identity((string Certificate, string Key) files)
    {
        public (string Certificate, string Key) Files => files;

        public SslStreamCertificateContext Context { get; } = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPemFile(files.Certificate, files.Key), null, offline: true);
    }
}
