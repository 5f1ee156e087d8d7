using dotnet_etcd;
using EtcdNet.Testing.Processes;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests;

public abstract class EtcdMemberTests
{
    [Fact]
    public async Task A_member_serves_clients_and_leaves_nothing_behind()
    {
        EtcdMember member = await EtcdMember.StartAsync();
        using (var client = new EtcdClient(member.ClientUrl))
        {
            await client.PutAsync("greeting", "hello");
            Assert.Equal("hello", await client.GetValAsync("greeting"));
        }
        Assert.Equal("default", member.Name);
        Assert.True(member.IsLeader);
        Assert.True(Directory.Exists(Path.Combine(member.DataDirectory, "member")));
        await Remains.AssertThreadsAsync(members: 1);
        Assert.False(member.Completion.IsCompleted);

        await Task.WhenAll(member.DisposeAsync().AsTask(), member.DisposeAsync().AsTask());
        await member.DisposeAsync();

        await member.Completion;
        Assert.False(member.IsLeader);
        Assert.False(Directory.Exists(member.DataDirectory));
        Remains.AssertFree(member.ClientUrl);
        Remains.AssertFree(member.PeerUrl);
        await Remains.AssertNoThreadsAsync();
    }

    [Theory]
    [InlineData(null, 403)]
    [InlineData("http://page.test", 200)]
    public async Task A_web_page_needs_the_cors_flag(string? cors, int status)
    {
        var options = new EtcdMemberOptions();
        if (cors is not null)
            options.Flags["cors"] = cors;
        await using EtcdMember member = await EtcdMember.StartAsync(options);
        using var http = new HttpClient();
        http.DefaultRequestHeaders.Add("Origin", "http://page.test");
        http.DefaultRequestHeaders.Add("Sec-Fetch-Site", "cross-site");
        using var body = new StringContent("""{"key":"aw=="}""");
        using HttpResponseMessage response = await http.PostAsync($"{member.ClientUrl}/v3/kv/put", body);
        Assert.Equal(status, (int)response.StatusCode);
    }

    [Fact]
    public async Task A_member_goes_on_with_the_data_of_its_directory()
    {
        using var directory = new TempDirectory();
        string data = directory.At("data");
        for (int start = 1; start <= 3; start++)
        {
            await using EtcdMember member = await EtcdMember.StartAsync(new EtcdMemberOptions { Name = "keeper", DataDirectory = data });
            using var client = new EtcdClient(member.ClientUrl);
            Assert.Equal(start == 1 ? "" : $"{start - 1}", await client.GetValAsync("starts"));
            await client.PutAsync("starts", $"{start}");
            Assert.Equal(data, member.DataDirectory);
        }
        Assert.True(Directory.Exists(data));
    }

    [Fact]
    public async Task Two_members_have_nothing_in_common()
    {
        EtcdMember[] members = await Task.WhenAll(EtcdMember.StartAsync(), EtcdMember.StartAsync());
        await using EtcdMember first = members[0];
        await using EtcdMember second = members[1];
        using var http = new HttpClient();
        for (int i = 0; i < 3; i++)
            await PutAsync(first.ClientUrl, "only here");

        Assert.Contains("\netcd_mvcc_put_total 3\n", await http.GetStringAsync(first.ClientUrl + "/metrics"), StringComparison.Ordinal);
        Assert.Contains("\netcd_mvcc_put_total 0\n", await http.GetStringAsync(second.ClientUrl + "/metrics"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_member_exports_the_expiry_of_its_own_certificates()
    {
        const string Series = "\netcdnet_certificate_expiry_timestamp_seconds{flag=\"peer-auto-tls\"";
        var options = new EtcdMemberOptions { PeerUrl = "https://127.0.0.1:0", Flags = { ["peer-auto-tls"] = "true" } };
        await using EtcdMember secure = await EtcdMember.StartAsync(options);
        await using EtcdMember plain = await EtcdMember.StartAsync();
        using var http = new HttpClient();
        Assert.Contains(Series, await http.GetStringAsync(secure.ClientUrl + "/metrics"), StringComparison.Ordinal);
        string withoutTls = await http.GetStringAsync(plain.ClientUrl + "/metrics");
        Assert.DoesNotContain(Series, withoutTls, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Urls_and_flags_are_those_of_etcd()
    {
        var options = new EtcdMemberOptions { ClientUrl = "http://localhost:0", Flags = { ["max-request-bytes"] = "1000", ["--listen-metrics-urls"] = "" } };
        await using EtcdMember member = await EtcdMember.StartAsync(options);
        Assert.StartsWith("http://localhost:", member.ClientUrl, StringComparison.Ordinal);
        RpcException refusal = await Assert.ThrowsAsync<RpcException>(() => PutAsync(member.ClientUrl, new string('x', 2000)));
        Assert.Equal("etcdserver: request is too large", refusal.Status.Detail);
    }

    [Fact]
    public async Task The_environment_is_the_applications()
    {
        using var variables = new Variables(("ETCD_NAME", "another"), ("ETCD_MAX_REQUEST_BYTES", "no number"), ("ASPNETCORE_URLS", "http://127.0.0.1:1"), ("NOTIFY_SOCKET", "/nowhere"));
        await using EtcdMember member = await EtcdMember.StartAsync();
        Assert.Equal("default", member.Name);
        await PutAsync(member.ClientUrl, "served");
    }

    [Theory]
    [InlineData("no-such-flag", "1", "flag provided but not defined: -no-such-flag")]
    [InlineData("max-request-bytes", "many", "invalid value \"many\" for flag -max-request-bytes")]
    [InlineData("heartbeat-interval", "5000", "--election-timeout")]
    [InlineData("client-cert-auth", "true", "asks for certificates")]
    [InlineData("initial-cluster", "default=http://me:canary@127.0.0.1:1", "must not contain a user")]
    [InlineData("name", "x", "use Name")]
    [InlineData("--data-dir", "x", "use DataDirectory")]
    [InlineData("log-outputs", "stdout", "LoggerFactory")]
    [InlineData("memory-mlock", "true", "whole application")]
    [InlineData("experimental-memory-mlock", "true", "whole application")]
    public async Task A_flag_that_cannot_be_used_is_refused_with_the_reason(string name, string value, string reason)
    {
        using var directory = new TempDirectory();
        var options = new EtcdMemberOptions { DataDirectory = directory.At("data"), Flags = { [name] = value } };
        EtcdMemberException error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("canary", error.ToString(), StringComparison.Ordinal);
        Assert.False(Directory.Exists(options.DataDirectory));
    }

    [Fact]
    public async Task The_command_line_of_the_application_is_not_served()
    {
        await using EtcdMember member = await EtcdMember.StartAsync();
        using var http = new HttpClient();
        string vars = await http.GetStringAsync($"{member.ClientUrl}/debug/vars");
        Assert.True(Environment.GetCommandLineArgs().Length > 1);
        Assert.Equal(1, System.Text.Json.JsonElement.Parse(vars).GetProperty("cmdline").GetArrayLength());
    }

    [Fact]
    public async Task An_option_and_its_flag_exclude_each_other()
    {
        var options = new EtcdMemberOptions { ClientUrl = "http://127.0.0.1:0", Flags = { ["listen-client-urls"] = "http://127.0.0.1:0" } };
        EtcdMemberException error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains("ClientUrl and the flag listen-client-urls", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_start_on_what_another_member_has_fails_and_leaves_nothing()
    {
        using var directory = new TempDirectory();
        await using EtcdMember first = await EtcdMember.StartAsync(new EtcdMemberOptions { DataDirectory = directory.At("first") });

        EtcdMemberException sameData = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(new EtcdMemberOptions { DataDirectory = first.DataDirectory }));
        Assert.Contains("is in use", sameData.Message, StringComparison.Ordinal);

        var options = new EtcdMemberOptions { DataDirectory = directory.At("second"), ClientUrl = first.ClientUrl };
        EtcdMemberException samePort = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains("address already in use", samePort.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(options.DataDirectory));

        await Remains.AssertThreadsAsync(members: 1);
        await PutAsync(first.ClientUrl, "still served");
    }

    [Fact]
    public async Task A_start_can_be_given_up_at_any_point()
    {
        using var directory = new TempDirectory();
        string data = directory.At("data");
        foreach (string point in (string[])["starting an etcd server", "recovered", "serving peer traffic"])
        {
            using var giveUp = new CancellationTokenSource();
            using var log = new LogLines();
            log.Added = line =>
            {
                if (line.Text.Contains(point, StringComparison.Ordinal))
                    giveUp.Cancel();
            };
            var options = new EtcdMemberOptions { DataDirectory = data, LoggerFactory = log };
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => EtcdMember.StartAsync(options, giveUp.Token));
            await Remains.AssertNoThreadsAsync();
        }
        // The data directory is unlocked and intact.
        await using EtcdMember member = await EtcdMember.StartAsync(new EtcdMemberOptions { DataDirectory = data });
    }

    [Fact]
    public async Task A_start_that_is_given_up_at_the_last_moment_ends_all_the_same()
    {
        using var giveUp = new CancellationTokenSource();
        Task<EtcdMember> start = EtcdMember.StartAsync(cancellationToken: giveUp.Token);
        // Cancellation callbacks run in reverse order, so this one delays the cancellation until startup has succeeded.
        await using (giveUp.Token.Register(() => ((IAsyncResult)start).AsyncWaitHandle.WaitOne(TimeSpan.FromSeconds(30))))
        {
            Task given = giveUp.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => start.WaitAsync(TimeSpan.FromSeconds(20)));
            await given;
        }
        await Remains.AssertNoThreadsAsync();
    }

    [Fact]
    public async Task A_fault_that_would_end_the_daemon_ends_the_member_and_is_told()
    {
        using var directory = new TempDirectory();
        using var log = new LogLines();
        await using EtcdMember member = await EtcdMember.StartAsync(new EtcdMemberOptions { DataDirectory = directory.At("data"), LoggerFactory = log });
        using var client = new EtcdClient(member.ClientUrl);
        await client.PutAsync("greeting", new string('x', 100_000));
        long revision = (await client.PutAsync("greeting", "hello")).Header.Revision;
        await client.CompactAsync(new Etcdserverpb.CompactionRequest { Revision = revision, Physical = true });
        // Defragmentation begins with a checkpoint, which fails without its directory.
        Directory.Delete(Path.Combine(member.DataDirectory, "member", "checkpoint"), recursive: true);
        await Assert.ThrowsAsync<RpcException>(() => client.DefragmentAsync(new Etcdserverpb.DefragmentRequest()));

        EtcdMemberException error = await Assert.ThrowsAsync<EtcdMemberException>(() => member.Completion.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.Contains("could not continue", error.Message, StringComparison.Ordinal);
        Assert.Contains("checkpoint", error.Message, StringComparison.Ordinal);
        Assert.Contains(log.All, static line => line.Level == LogLevel.Critical && line.Text.Contains("the member cannot continue", StringComparison.Ordinal));
        await Remains.AssertNoThreadsAsync();
        await member.DisposeAsync();
        // The WAL is intact.
        Directory.CreateDirectory(Path.Combine(member.DataDirectory, "member", "checkpoint"));
        await using EtcdMember next = await EtcdMember.StartAsync(new EtcdMemberOptions { DataDirectory = member.DataDirectory });
        using var nextClient = new EtcdClient(next.ClientUrl);
        Assert.Equal("hello", await nextClient.GetValAsync("greeting"));
    }

    [Fact]
    public async Task The_log_is_the_applications()
    {
        using var log = new LogLines();
        await using (await EtcdMember.StartAsync(new EtcdMemberOptions { Name = "teller", LoggerFactory = log }))
        {
        }
        Assert.All(log.All, static line => Assert.Equal("EtcdNet.EtcdMember", line.Category));
        Assert.All(log.All, static line => Assert.Equal("teller", line.Fields["member"]));
        Assert.Contains(log.All, static line => line is { Level: LogLevel.Information, Text: "teller: ready to serve client requests" });
        LogLine serving = Assert.Single(log.All, static line => line.Text.StartsWith("teller: serving peer traffic (address: http://127.0.0.1:", StringComparison.Ordinal));
        Assert.StartsWith("http://127.0.0.1:", serving.Fields["address"], StringComparison.Ordinal);
    }

    private static async Task PutAsync(string url, string value)
    {
        using var client = new EtcdClient(url);
        await client.PutAsync("key", value);
    }

    private sealed class Variables : IDisposable
    {
        private readonly (string Name, string? Value)[] _before;

        public Variables(params (string Name, string Value)[] variables)
        {
            _before = [.. variables.Select(static variable => (variable.Name, Environment.GetEnvironmentVariable(variable.Name)))];
            foreach ((string name, string value) in variables)
                Environment.SetEnvironmentVariable(name, value);
        }

        public void Dispose()
        {
            foreach ((string name, string? value) in _before)
                Environment.SetEnvironmentVariable(name, value);
        }
    }
}
