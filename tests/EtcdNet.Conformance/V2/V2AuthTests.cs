using System.Net.Http.Headers;
using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Sends the same v2 auth requests to etcd and EtcdNet and compares the responses.</summary>
public sealed partial class V2AuthTests
{
    // Each line has credentials ("-" for none), a method, a path under /v2 and an optional body.
    private const string Script = """
        - GET auth/enable
        - GET auth/users
        - GET auth/roles/
        - PUT auth/enable
        - DELETE auth/enable
        - POST auth/enable
        - PUT auth/users
        - GET auth/other
        - GET auth/users/a/b
        - GET auth/users/a%2Fb
        - GET auth/users/ann
        - DELETE auth/users/ann
        - DELETE auth/roles/app
        - PUT auth/users/ann {
        - PUT auth/users/ann {"user":7}
        - PUT auth/users/ann {"user":"bob"}
        - PUT auth/users/ann {"user":"ann"}
        - PUT auth/users/ann {"user":"ann","grant":["app"]}
        - PUT auth/users/ann {"User":"ann","PASSWORD":"a","other":1} trailing
        - PUT auth/users/ann {"user":"ann"}
        - PUT auth/users/ann {"user":"ann"}
        - PUT auth/users/ann {"user":"ann","roles":["x"],"grant":["app"]}
        - PUT auth/users/ann {"user":"ann","grant":["app"]}
        - PUT auth/users/ann {"user":"ann","grant":["app"]}
        - PUT auth/users/ann {"user":"ann","revoke":["other"]}
        - GET auth/users/ann
        - GET auth/users
        - PUT auth/users/bob {"user":"bob","password":"b","roles":["root"]}
        - PUT auth/users/bob {"user":"bob","password":"b","roles":["root"]}
        - PUT auth/roles/root {"role":"root"}
        - DELETE auth/roles/root
        - PUT auth/roles/app {"role":"app","grant":{"kv":{"read":["/a"]}}}
        - PUT auth/roles/app {"role":"app","permissions":{"kv":{"read":["/app/*","/<é>"]}},"grant":{}}
        - PUT auth/roles/app {"role":"app"}
        - PUT auth/roles/app {"role":"app","grant":{"kv":{"read":["/exact"],"write":["/app/w*"]}}}
        - PUT auth/roles/app {"role":"app","grant":{"kv":{"read":["/exact"]}}}
        - PUT auth/roles/app {"role":"app","revoke":{"kv":{"write":["/absent"]}}}
        - PUT auth/roles/app {"role":"app","permissions":{"kv":{"read":["/a"]}},"revoke":{"kv":{"read":["/a"]}}}
        - PUT auth/users/root {"user":"root","password":"r"}
        - PUT auth/enable
        - GET auth/enable
        - GET auth/users
        - DELETE auth/enable
        - PUT keys/exact/child?value=1
        ann:a GET auth/roles
        root:wrong GET auth/roles
        root:r PUT auth/enable
        root:r GET auth/roles
        bob:b GET auth/users
        root:r DELETE auth/users/root
        root:r PUT auth/users/root {"user":"root","revoke":["root"]}
        root:r GET auth/users/root
        root:r PUT auth/roles/guest {"role":"guest","revoke":{"kv":{"read":["/*"],"write":["/*"]}}}
        - GET keys/exact
        - PUT keys/app/w?value=1
        ann:a PUT keys/app/w?value=1
        ann:a PUT keys/app/r?value=1
        ann:a GET keys/app/?recursive=true
        ann:a GET keys/app
        ann:a GET keys/exact
        ann:a GET keys/exact?recursive=true
        ann:a GET keys/exact/child
        ann:wrong GET keys/app/w
        absent:a GET keys/app/w
        root:r PUT auth/users/ann {"user":"ann","password":"new"}
        ann:a GET keys/app/w
        ann:new GET keys/app/w
        root:r DELETE auth/roles/app
        ann:new GET keys/app/w
        root:r DELETE auth/users/bob
        bob:b GET auth/users
        root:r DELETE auth/enable
        - GET keys/app/w
        - PUT auth/enable
        root:r PUT auth/roles/guest {"role":"guest","grant":{"kv":{"read":["/exact"]}}}
        - GET keys/exact
        """;

    [Fact]
    public async Task Responses_match_etcd_except_for_its_authorization_bugs()
    {
        ServerTarget.RequireEtcdNet();
        string[] flags = ["--enable-v2", "--heartbeat-interval=20", "--election-timeout=100", "--bcrypt-cost=4"];
        await using ServerProcess etcd = await ServerProcess.StartAsync(ServerTarget.Oracle, null, flags);
        await using ServerProcess ours = await ServerProcess.StartAsync(ServerTarget.UnderTest, null, flags);
        using var http = new HttpClient();
        // etcd serves /v2/auth only after it has decided the cluster version.
        await Deadline.UntilAsync(
            async () => (await SendAsync(http, etcd, "- GET auth/enable")).StartsWith("200", StringComparison.Ordinal),
            TimeSpan.FromSeconds(30));

        foreach (string line in Script.Split('\n'))
        {
            string expected = await SendAsync(http, etcd, line);
            string actual = await SendAsync(http, ours, line);
            Assert.True(expected == actual, $"{line}\netcd:    {expected}\nEtcdNet: {actual}");
        }

        // An exact pattern does not give guests recursive access.
        Assert.StartsWith("401", await SendAsync(http, ours, "- GET keys/exact?recursive=true"));
        // A user name is not a path. This name would resolve to the root user's record.
        Assert.StartsWith("401", await SendAsync(http, ours, "../users/root:r GET auth/users"));
    }

    private static async Task<string> SendAsync(HttpClient http, ServerProcess server, string line)
    {
        string[] parts = line.Split(' ', 4);
        var url = new Uri(server.ClientUrl, "/v2/" + parts[2]);
        using var request = new HttpRequestMessage(new HttpMethod(parts[1]), url);
        if (parts[0] != "-")
        {
            request.Headers.Authorization =
                new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(parts[0])));
        }
        if (parts.Length > 3)
            request.Content = new StringContent(parts[3], Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await http.SendAsync(request);
        string body = StoreIndex().Replace(await response.Content.ReadAsStringAsync(), "ndex\":0");
        HttpContentHeaders headers = response.Content.Headers;
        return $"{(int)response.StatusCode} type={headers.ContentType} allow={string.Join(',', headers.Allow)} "
            + $"cluster={response.Headers.Contains("X-Etcd-Cluster-Id")} {body}";
    }

    // Store indexes depend on the number of membership writes at startup.
    [GeneratedRegex("ndex\":[0-9]+")]
    private static partial Regex StoreIndex();
}
