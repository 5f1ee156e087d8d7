using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Conformance.Packages;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Follows docs/operations/secure-maintenance.md with three members that have mutual TLS, authentication and a memory
/// limit. They run from the files of <c>etcdnet init</c>, and hosts/NAME stands for a host's /etc/etcdnet.
/// </summary>
public sealed class SecureMaintenanceTests : IAsyncLifetime
{
    private const string Shell = """
        cd "$1"
        etcdnet() { "$0" "$@"; }
        scp() { cp -r "$2" .; }
        sudo() { [ "$1" = systemctl ] || install -D -m 600 -t "hosts/${6%/*}" "${@:6:$#-6}"; }
        [ ! -e cluster ] || . cluster/clients/root/client.env
        export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s
        eval "$2"
        """;

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(3);

    private readonly TempDirectory _directory = new();
    private readonly int[] _ports = FreePorts.Take(2);
    private readonly Dictionary<int, Command> _members = [];
    private volatile ClientFiles? _client;
    private int _written;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (Command member in _members.Values)
            await member.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task The_cas_and_members_change_without_a_failed_write()
    {
        ServerTarget.RequireEtcdNet();
        await CreateClusterAsync();
        using var stop = new CancellationTokenSource();
        Task load = WriteAsync(stop.Token);
        try
        {
            await RotateAsync("leaked", loss: "", load);
            await RotateAsync("stolen", loss: "rm -r cluster/ca", load);
        }
        finally
        {
            await stop.CancelAsync();
        }
        await load;

        // These members make new peer connections, which need the new CA.
        string[] move = Blocks("Change a member's address");
        await RunAsync(string.Join('\n', move));
        await _members[3].DisposeAsync();
        Start(3);
        await UntilServingAsync(5);

        string added = await RunAsync(string.Join('\n', Blocks("Add a member")));
        Start(4);
        await RetryAsync("etcdnet member list | grep ', etcd4, .*, false$'");
        await UntilServingAsync(4);
        string[] update = Blocks("Update the list of members");
        Assert.Contains(update[0], added);
        await RunAsync($"{string.Join('\n', update)}\ngrep '^initial-cluster:.*0.5:.*0.4:' hosts/etcd1/etcdnet.yml");
        foreach (int host in (int[])[1, 2, 4, 5])
        {
            Assert.Equal($"{_written}\n", await RunAsync(
                $"ETCDCTL_ENDPOINTS={UrlOf(host)} etcdnet get --prefix /load/ --count-only"));
        }
        string verify = Blocks("Rotate the CAs")[^1];
        await RunAsync(verify);
        await AssertRefusedAsync($"rm -r cluster/etcd4; {verify}", "are running, but have no folder");
    }

    private async Task CreateClusterAsync()
    {
        // An election on a busy machine would fail a write.
        await RunAsync($"""
            etcdnet init etcd1=127.0.0.1 etcd2=127.0.0.2 etcd3=127.0.0.3 --install-dir hosts \
              --client-port {_ports[0]} --peer-port {_ports[1]}
            echo 'election-timeout: 3000' | tee -a cluster/*/etcdnet.yml
            mkdir hosts
            cp -r cluster/etcd? hosts
            """);
        _client = ReadClient("root");
        int[] all = [1, 2, 3];
        Array.ForEach(all, Start);
        await Task.WhenAll(all.Select(UntilServingAsync));
        await RunAsync("etcdnet user add root:secret; etcdnet auth enable");
    }

    private async Task RotateAsync(string revoked, string loss, Task load)
    {
        ClientFiles old = _client!;
        await RunAsync($"etcdnet cert client {revoked}");
        ClientFiles leaked = ReadClient(revoked);
        Assert.Equal(GrpcStatus.PermissionDenied, await PutAsync(1, leaked));
        await RunAsync($"etcdnet cert revoke {revoked}\n{Copy(1)}\n{Copy(2)}\n{Copy(3)}\n{loss}");
        string[] steps = Blocks("Rotate the CAs");
        foreach ((string step, string next) in steps.Zip(steps.Skip(1)))
        {
            Assert.Contains(next, await RunAsync($"{step}\n{Copy(1)}\n{Copy(2)}"));
            await AssertRefusedAsync(next, "etcd3 lacks the current");
            await AssertRefusedAsync(
                $"cp cluster/etcd3/{{ca,server}}.crt hosts/etcd3; {next}", "etcd3 lacks the current peer");
            await RunAsync(Copy(3));
            await UntilWrittenAsync(load);
            _client = ReadClient("root");
            await UntilWrittenAsync(load);
            await AssertRejectedAsync(leaked);
            await AssertRejectedAsync(ReadClient(revoked));
        }
        await RunAsync(steps[^1]);
        await AssertRejectedAsync(old);
    }

    // Each write makes a new connection to one member, so it cannot avoid a member with a broken certificate.
    private async Task WriteAsync(CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (await pace.WaitForNextTickAsync(CancellationToken.None) && !stop.IsCancellationRequested)
        {
            Assert.Equal(GrpcStatus.OK, await PutAsync((_written % 3) + 1, _client!, $"/load/{_written}"));
            Interlocked.Increment(ref _written);
        }
    }

    private Task UntilWrittenAsync(Task load)
    {
        int goal = Volatile.Read(ref _written) + 4;
        return Deadline.UntilAsync(() => Task.FromResult(load.IsCompleted || _written >= goal), s_limit);
    }

    private Task UntilServingAsync(int host) =>
        Deadline.UntilAsync(async () => await PutAsync(host, _client!) == GrpcStatus.OK, s_limit);

    private async Task AssertRejectedAsync(ClientFiles client)
    {
        for (int host = 1; host <= 3; host++)
            Assert.Null(await PutAsync(host, client with { Authorities = _client!.Authorities }));
    }

    /// <summary>Returns the status of a write; null if the connection failed.</summary>
    private async Task<GrpcStatus?> PutAsync(int host, ClientFiles files, string key = "probe")
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.ImportFromPem(files.Authorities);
        using var client = new GrpcTestClient(
            new Uri(UrlOf(host)), new() { ClientCertificateContext = files.Identity, CertificateChainPolicy = policy });
        try
        {
            var request = new PutRequest { Key = ByteString.CopyFromUtf8(key) };
            return (await client.CallAsync<PutResponse>("/etcdserverpb.KV/Put", request)).Status;
        }
        catch (OperationCanceledException)
        {
            return GrpcStatus.DeadlineExceeded;
        }
        catch (Exception error) when (error is HttpRequestException or IOException)
        {
            return null;
        }
    }

    private ClientFiles ReadClient(string name)
    {
        string folder = _directory.At($"cluster/clients/{name}");
        var pair = X509Certificate2.CreateFromPemFile($"{folder}/client.crt", $"{folder}/client.key");
        return new(SslStreamCertificateContext.Create(pair, null, offline: true), File.ReadAllText($"{folder}/ca.crt"));
    }

    private string UrlOf(int host) => $"https://127.0.0.{host}:{_ports[0]}";

    private void Start(int member) => _members[member] = Command.Start(
        ServerTarget.EtcdNet.Binary, ["--config-file", _directory.At($"hosts/etcd{member}/etcdnet.yml")],
        new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "10000000" });

    private string[] Blocks(string section) =>
    [
        .. CodeBlock.Read(File.ReadAllLines($"{PackageScript.Repository}/docs/operations/secure-maintenance.md"))
            .Where(block => block.Section.TrimStart('#', ' ') == section).Select(block =>
                string.Join('\n', block.Lines).Replace("10.0.0.", "127.0.0.").Replace(":2380", $":{_ports[1]}")),
    ];

    private string Copy(int member) => string.Join('\n', Blocks("Copy the files")).Replace("etcd1", $"etcd{member}");

    private Task<CommandResult> TryAsync(string script) =>
        Command.RunAsync("bash", ["-ec", Shell, ServerTarget.EtcdNet.Binary, _directory.Path, script], limit: s_limit);

    private async Task<string> RunAsync(string script)
    {
        CommandResult result = await TryAsync(script);
        Assert.True(result.ExitCode == 0, $"{script}\n{result.Error}");
        return result.Output;
    }

    private Task RetryAsync(string script) =>
        Deadline.UntilAsync(async () => (await TryAsync(script)).ExitCode == 0, s_limit, script);

    private async Task AssertRefusedAsync(string script, string cause)
    {
        CommandResult result = await TryAsync(script);
        Assert.True(result.ExitCode == 1 && result.Error.Contains(cause), $"{script}\n{result}");
    }

    private sealed record ClientFiles(SslStreamCertificateContext Identity, string Authorities);
}
