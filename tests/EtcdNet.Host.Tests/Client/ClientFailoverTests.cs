using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Consensus;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Host.Tests.Client;

/// <summary>Tests the retries and error messages of the key commands against mock members.</summary>
public sealed class ClientFailoverTests
{
    private const string GoAwayRequiringHttp11 = "\0\0\b\a\0\0\0\0\0\0\0\0\0\0\0\0\r";

    [Theory]
    [InlineData(1, "put", "k", "v")]
    [InlineData(1, "del", "k")]
    [InlineData(2, "get", "k")]
    [InlineData(1, "member", "remove", "ab")]
    [InlineData(1, "lease", "grant", "5")]
    [InlineData(2, "user", "list")]
    [InlineData(2, "usage")]
    [InlineData(2, "watch", "k")]
    public async Task Only_a_read_is_repeated_after_an_unknown_outcome(int expected, params string[] arguments)
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(async context =>
        {
            // A member command first looks its argument up.
            if (context.Request.Path == "/etcdserverpb.Cluster/MemberList")
            {
                await SendAsync(context, new MemberListResponse { Members = { new Member { ID = 0xab } } });
                End(context, "0", "");
                return;
            }
            Interlocked.Increment(ref calls);
            End(context, "14", "etcdserver: request timed out");
        });
        (int code, _, string error) = await RunAsync([.. arguments, .. FlagsOf(members)]);
        Assert.Equal((1, expected), (code, calls));
        Assert.Equal(expected == 1, error.Contains("The write may have been applied", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0, 2, "put", "k", "v")]
    [InlineData(1, 1, "defrag")]
    public async Task A_rejected_write_moves_on_but_defrag_stops(int exitCode, int expected, params string[] arguments)
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(async context =>
        {
            if (++calls > 1)
                await SendAsync(context, new PutResponse());
            End(context, calls > 1 ? "0" : "14", calls > 1 ? "" : Divergence.Error.Message);
        });
        Assert.Equal((exitCode, expected), ((await RunAsync([.. arguments, .. FlagsOf(members)])).Code, calls));
    }

    [Fact]
    public async Task A_write_that_the_memory_budget_rejects_is_known_to_have_no_effect()
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(context =>
        {
            calls++;
            End(context, "14", MemoryBudgetException.Text);
            return Task.CompletedTask;
        });
        (int code, _, string error) = await RunAsync(["put", "k", "v", .. FlagsOf(members)]);
        Assert.Equal((1, 2), (code, calls));
        Assert.DoesNotContain("may have been applied", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(MemoryBudgetException.Text, 5)]
    [InlineData("etcdserver: request timed out", 1)]
    public async Task A_waiting_client_repeats_only_a_write_that_had_no_effect(string message, int expected)
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(context =>
        {
            End(context, ++calls < 5 ? "14" : "3", calls < 5 ? message : "rejected");
            return Task.CompletedTask;
        });
        var values = new FlagValues(PutCommand.Definition.FlagsByName);
        var words = CommandArguments.Read(PutCommand.Definition, ["k", "v", .. FlagsOf(members)], values)!;
        var terminal =
            new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, TextWriter.Null, TextWriter.Null);
        var call = new CommandCall(words, values, terminal) { Dialect = new LinkDialect() };
        await Assert.ThrowsAsync<ClientCallException>(() => CommandRunner.ExecuteAsync(PutCommand.Definition, call));
        Assert.Equal(expected, calls);
    }

    [Fact]
    public async Task An_interrupted_revert_says_what_is_confirmed()
    {
        await using WebApplication members = await StartAsync(static async context =>
        {
            if (context.Request.Path != "/etcdserverpb.KV/Range")
            {
                End(context, "14", "etcdserver: request timed out");
                return;
            }
            using var body = new MemoryStream();
            await context.Request.Body.CopyToAsync(body);
            var response = new RangeResponse { Header = new() { Revision = 3 } };
            if (RangeRequest.Parser.ParseFrom(body.ToArray()[5..]).Revision == 2)
                response.Kvs.Add(new KeyValue { Key = ByteString.CopyFromUtf8("k") });
            await SendAsync(context, response);
            End(context, "0", "");
        });
        (int code, _, string error) = await RunAsync(["revert", "k", "--to-revision=2", "--yes", .. FlagsOf(members)]);
        Assert.Equal(1, code);
        Assert.Matches("may have been applied.*\nConfirmed so far: 0 ", error);
    }

    [Fact]
    public async Task A_keep_alive_survives_an_expired_token_and_a_failed_member()
    {
        (string Status, long Ttl)[] script = [("0", 24), ("16", 0), ("14", 0), ("0", 0)];
        var ports = new List<int>();
        await using WebApplication members = await StartAsync(async context =>
        {
            (string status, long ttl) = script[Math.Min(ports.Count, script.Length - 1)];
            ports.Add(context.Connection.LocalPort);
            if (status == "0")
                await SendAsync(context, new LeaseKeepAliveResponse { ID = 1, TTL = ttl });
            End(context, status, "");
        });
        (int code, string output, _) = await RunAsync(["lease", "keep-alive", "1", .. FlagsOf(members)]);
        Assert.Equal((0, 2), (code, ports.Distinct().Count()));
        Assert.EndsWith("TTL(24)\nlease 0000000000000001 expired or revoked.\n", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_watch_resumes_on_the_other_member_from_the_first_undelivered_revision()
    {
        var created = new WatchResponse { Header = new ResponseHeader { Revision = 10 }, Created = true };
        var change = new Event { Kv = new KeyValue { Key = ByteString.CopyFromUtf8("k"), ModRevision = 12 } };
        WatchResponse[][] streams =
        [
            [created],
            [created, new WatchResponse { Header = new ResponseHeader { Revision = 99 }, Events = { change } }],
            [new WatchResponse { Header = new ResponseHeader { Revision = 99 }, Created = true }],
            [created, new WatchResponse { Header = new ResponseHeader { Revision = 20 } }],
            [created, new WatchResponse { Canceled = true, CompactRevision = 30 }],
        ];
        var revisions = new List<long>();
        var ports = new List<int>();
        await using WebApplication members = await StartAsync(async context =>
        {
            byte[] prefix = new byte[5];
            await context.Request.Body.ReadExactlyAsync(prefix);
            byte[] request = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
            await context.Request.Body.ReadExactlyAsync(request);
            revisions.Add(WatchRequest.Parser.ParseFrom(request).CreateRequest.StartRevision);
            ports.Add(context.Connection.LocalPort);
            foreach (WatchResponse response in streams[revisions.Count - 1])
                await SendAsync(context, response);
            End(context, "14", "etcdserver: no leader");
        });
        (int code, string output, string error) = await RunAsync(["watch", "k", .. FlagsOf(members)]);
        Assert.Equal("0 11 13 13 21", string.Join(' ', revisions));
        Assert.NotEqual(ports[0], ports[1]);
        Assert.Equal((1, "PUT\nk\n\n"), (code, output));
        Assert.Contains("--rev 30 or later", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_server_without_grpc_is_named()
    {
        await using WebApplication server = await StartAsync(static context =>
        {
            context.Response.ContentType = "text/html";
            return context.Response.WriteAsync("<p>hello");
        });
        (_, _, string error) = await RunAsync(["get", "k", .. FlagsOf(server)]);
        Assert.Contains("does not speak gRPC", error, StringComparison.Ordinal);
    }

    /// <summary>An HTTP/1.1 port causes any of these results, depending on when it closes the connection.</summary>
    [Theory]
    [InlineData("", false)]
    [InlineData("", true)]
    [InlineData("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", false)]
    [InlineData("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", true)]
    [InlineData(GoAwayRequiringHttp11, false)]
    [InlineData(GoAwayRequiringHttp11, true)]
    public async Task A_port_without_http2_is_named_however_it_closes(string response, bool resets)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var running = RunAsync("get", "k", "--dial-timeout=1m", $"--endpoints={listener.LocalEndpoint}");
        while (true)
        {
            Task<Socket> accepting = listener.AcceptSocketAsync();
            if (await Task.WhenAny(accepting, running) == running)
                break;
            using Socket connection = await accepting;
            await connection.ReceiveAsync(new byte[1024]);
            await connection.SendAsync(Encoding.Latin1.GetBytes(response));
            connection.LingerState = new LingerOption(resets, 0);
        }
        string error = (await running).Error;
        Assert.Contains("probably a peer port", error, StringComparison.Ordinal);
        Assert.Contains("a member that is waiting to join", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("https", "raise --dial-timeout", "--dial-timeout=100ms", "--command-timeout=1m")]
    [InlineData("http", "raise --command-timeout", "--dial-timeout=0s", "--command-timeout=100ms")]
    public async Task A_timeout_names_its_flag(string scheme, string advice, params string[] flags)
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        (_, _, string error) = await RunAsync(["get", "k", $"--endpoints={scheme}://{silent.LocalEndpoint}", .. flags]);
        Assert.Contains(advice, error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_dns_failure_names_the_host()
    {
        Assert.Null(EtcdUrl.TryParseList("http://etcd.invalid:2379", out IReadOnlyList<EtcdUrl> urls));
        var error = new HttpRequestException("failed", new SocketException((int)SocketError.HostNotFound));
        Assert.Equal(
            "cannot resolve etcd.invalid. Check DNS and the name in --endpoints",
            ClientFailure.Explain(error, urls[0]));
    }

    /// <summary>Starts a mock with two ports. It responds to Status itself and passes on all other calls.</summary>
    internal static async Task<WebApplication> StartAsync(RequestDelegate handle)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(static options =>
        {
            for (int i = 0; i < 2; i++)
                options.Listen(IPAddress.Loopback, 0, static listener => listener.Protocols = HttpProtocols.Http2);
        });
        WebApplication mock = builder.Build();
        mock.Run(async context =>
        {
            context.Response.ContentType = "application/grpc";
            if (context.Request.Path != "/etcdserverpb.Maintenance/Status")
            {
                await handle(context);
                return;
            }
            await SendAsync(context, new StatusResponse());
            End(context, "0", "");
        });
        await mock.StartAsync();
        return mock;
    }

    /// <summary>Returns the flags to reach a mock. With the default timeouts, a slow port would be skipped.</summary>
    private static string[] FlagsOf(WebApplication mock) =>
        ["--endpoints", string.Join(',', mock.Urls), "--dial-timeout=1m", "--command-timeout=1m"];

    internal static async Task SendAsync(HttpContext context, IMessage message)
    {
        byte[] frame = [0, 0, 0, 0, 0, .. message.ToByteArray()];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
        await context.Response.Body.WriteAsync(frame);
    }

    internal static void End(HttpContext context, string status, string message)
    {
        context.Response.AppendTrailer("grpc-status", status);
        context.Response.AppendTrailer("grpc-message", message);
    }

    private static async Task<(int Code, string Output, string Error)> RunAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, output, error);
        int code = await CommandRunner.RunAsync(arguments, terminal).WaitAsync(TimeSpan.FromMinutes(2));
        return (code, output.ToString(), error.ToString());
    }
}
