using System.Net.Sockets;
using System.Text;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Protocol;

/// <summary>Members and proxies check exact paths, so no other spelling of a path may be served.</summary>
public sealed class UncleanPathTests
{
    private const string Browser = "User-Agent: Mozilla/5.0 Gecko\r\n";
    private const string Link = "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Mode: navigate\r\n";

    [Theory]
    [InlineData("GET /metrics", $"Host: other.example\r\n{Browser}")]
    [InlineData("GET /debug/vars", $"Host: other.example\r\n{Browser}")]
    [InlineData("GET /v2/members/leader", $"Host: localhost\r\n{Link}")]
    [InlineData("POST /v3/auth/status", $"Host: localhost\r\n{Browser}Origin: http://other.example\r\n")]
    [InlineData("POST /console/api/auth/user/list", "Host: localhost\r\nSec-Fetch-Site: same-site\r\n")]
    public async Task Another_spelling_is_never_served(string request, string forbidden)
    {
        ServerTarget.RequireEtcdNet();
        await using var server = await ServerProcess.StartAsync(null, null, "--enable-v2");
        const string Allowed = "Host: localhost\r\n";
        (string method, string path) = (request.Split(' ')[0], request.Split(' ')[1]);
        await Deadline.UntilAsync(async () => await StatusAsync(path, Allowed) == "200", TimeSpan.FromSeconds(60));
        Assert.Equal("403", await StatusAsync(path, forbidden));

        int last = path.LastIndexOf('/');
        string[] spellings =
        [
            path.ToUpperInvariant(), $"/{char.ToUpperInvariant(path[1])}{path[2..]}", $"{path}/", $"{path}/.",
            $"{path}#a", $"/{path}", $"/.{path}", $"/health/..{path}", $"/health/%2e%2e{path}", $"/health%2F..{path}",
            $"/health#/..{path}", $"/%2F{path[1..]}", path.Insert(last, "/"), $"http://localhost/health/..{path}",
        ];
        foreach (string spelling in spellings)
        {
            Assert.Matches(" (301|404)$", $"{spelling} {await StatusAsync(spelling, Allowed)}");
            Assert.Matches(" (301|403|404)$", $"{spelling} {await StatusAsync(spelling, forbidden)}");
        }
        // An escaped letter is the same path, and gets the same check.
        Assert.Equal("403", await StatusAsync($"/%{(int)path[1]:x}{path[2..]}", forbidden));

        async Task<string> StatusAsync(string target, string headers)
        {
            using var client = new TcpClient(server.ClientUrl.Host, server.ClientUrl.Port);
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(
                $"{method} {target} HTTP/1.1\r\n{headers}X-EtcdNet-Console: 1\r\nConnection: close\r\n\r\n"));
            using var reader = new StreamReader(client.GetStream());
            return (await reader.ReadToEndAsync().WaitAsync(TimeSpan.FromSeconds(60))).Split(' ')[1];
        }
    }
}
