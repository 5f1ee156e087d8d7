using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>
/// Three members from <c>etcdnet init</c>, with authentication, that can be reset to their first state. The directory
/// hostN is the host 127.0.0.N. As with the package, all hosts use the same paths, so a file also takes effect on the
/// wrong host. "outdated" is a copy of "cluster" from before a revocation, a renewal and a write. "client" has the
/// files of root, and "rejected" those of the clients that no member may accept.
/// </summary>
internal sealed class Site : IAsyncDisposable
{
    private const string Shell = """
        set -o pipefail; cd "$1"
        host=$3 folder=$4 client_port=$5 peer_port=$6
        etcdnet() { "$0" "$@"; }
        id_of() { etcdnet member list | grep -F "//127.0.0.$1:$peer_port" | cut -d, -f1; }
        copy_client() { cp $1/clients/root/*.crt $1/ca/endpoints client; }
        [ ! -e client ] || export ETCDCTL_ENDPOINTS=$(paste -sd, client/endpoints) ETCDCTL_CACERT=$1/client/ca.crt \
          ETCDCTL_CERT=$1/client/client.crt ETCDCTL_KEY=$1/client/client.key
        export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s
        eval "$2"
        """;

    // An election on a busy machine would fail a step.
    private const string Create = """
        etcdnet init etcd1=127.0.0.1 etcd2=127.0.0.2 etcd3=127.0.0.3 --client-port $client_port --peer-port $peer_port
        sed -i -E -e 's#"(/var)?/(etc|lib|backups|log)/etcdnet#"/proc/self/cwd/\2#' -e '$a election-timeout: 3000' \
          cluster/*/etcdnet.yml
        etcdnet cert client leaked; etcdnet cert client orders
        cp -r cluster outdated
        etcdnet cert revoke leaked; etcdnet cert renew
        mkdir -p rejected host{1,2,3,5}/{etc,lib,backups}
        cp -r cluster/clients/leaked rejected; cp -r cluster/clients/root client; copy_client cluster
        for n in 1 2 3; do cp cluster/etcd$n/* host$n/etc; done
        """;

    private const string FillEarly = """
        export ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS%%,*}
        etcdnet user add root --no-password; etcdnet auth enable
        etcdnet put /early 1; etcdnet snapshot save outdated/saved.db
        """;

    private const string CollectBackups =
        "rm -rf outdated/backups; mkdir outdated/backups; cp -p host?/backups/* outdated/backups";

    private const string FillLater = """
        export ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS%%,*}
        etcdnet put /late 2; etcdnet snapshot save cluster/saved.db
        """;

    // Reading the system's CAs would take most of the processor time of a command.
    private static readonly Dictionary<string, string> s_environment =
        new() { ["SSL_CERT_FILE"] = "/dev/null", ["SSL_CERT_DIR"] = "/nonexistent" };

    private readonly TempDirectory _directory = new();
    private readonly string _binary = ServerTarget.EtcdNet.Binary;
    private readonly int[] _ports = FreePorts.Take(2);
    private readonly Dictionary<int, (Command Process, List<string> Log)> _members = [];

    public static TimeSpan Limit { get; } = TimeSpan.FromSeconds(90);

    /// <summary>The last lines that the members have logged.</summary>
    public string Logs => string.Join('\n', _members.Keys.SelectMany(
        host => LogOf(host).TakeLast(4).Select(line => $"host {host}: {line}")));

    /// <summary>Creates and starts the cluster. It has the keys /early and /late, in the revisions 2 and 3.</summary>
    /// <param name="joins">Whether to keep <c>etcdnet-join</c>, which the files of release 0.4.0 lack.</param>
    public async Task CreateAsync(bool joins = true)
    {
        ServerTarget.RequireEtcdNet();
        Directory.CreateDirectory(At(""));
        await RunAsync(Create);
        if (!joins)
            await RunAsync("sed -i /^etcdnet-join:/d {cluster,outdated}/*/etcdnet.yml host[123]/etc/etcdnet.yml");
        await StartAsync([1, 2, 3]);
        await RunAsync(FillEarly);
        await Deadline.UntilAsync(() => Task.FromResult(_members.Keys.All(
            host => Directory.GetFiles(At($"host{host}/backups"), "*.db.gz").Length > 0)), Limit);
        // A running member may rename a file during the copy.
        await Deadline.UntilAsync(async () => await TryAsync(CollectBackups) is { ExitCode: 0 }, Limit);
        await RunAsync(FillLater);
    }

    /// <summary>Stops the cluster and saves its state.</summary>
    public async Task SaveAsync()
    {
        foreach (int host in _members.Keys.ToArray())
            await StopAsync(host);
        await RunAsync("cp -a --sparse=always . ../saved");
    }

    /// <summary>Starts the cluster from the saved state.</summary>
    public async Task ResetAsync()
    {
        await KillAllAsync();
        await RunAsync("rm -rf ./*; cp -a ../saved/. .");
        await StartAsync([1, 2, 3]);
    }

    /// <summary>Kills all members, starts those of some hosts, and waits until they are ready.</summary>
    public async Task StartAsync(int[] hosts)
    {
        await KillAllAsync();
        Array.ForEach(hosts, Launch);
        await Deadline.UntilAsync(
            () => Task.FromResult(hosts.All(IsReady) || !hosts.All(IsRunning)), Limit, () => $"the start\n{Logs}");
        Assert.True(hosts.All(IsRunning), $"a member does not start\n{Logs}");
    }

    public bool IsRunning(int host) => _members.TryGetValue(host, out var member) && !member.Process.HasExited;

    public bool IsReady(int host) => HasLogged(host, "ready to serve client requests");

    public bool HasLogged(int host, string text) => IsRunning(host) && LogOf(host).Exists(line => line.Contains(text));

    /// <summary>Takes a step. Like <c>systemctl --no-block</c>, a start succeeds even if the member fails.</summary>
    public async Task<CommandResult> TakeAsync(Step step)
    {
        if (step.Script is not (Step.Stop or Step.Start or Step.Restart))
            return await TryAsync(step.Script, step.Host, step.Folder);
        if (step.Script != Step.Start || !IsRunning(step.Host))
            await StopAsync(step.Host);
        if (step.Script != Step.Stop && !IsRunning(step.Host))
            Launch(step.Host);
        return new CommandResult(0, "", "");
    }

    /// <summary>Runs a script with root's variables, and with $host, $folder, $client_port and $peer_port.</summary>
    public Task<CommandResult> TryAsync(string script, int host = 0, string folder = "cluster") => Command.RunAsync(
        "bash", ["-ec", Shell, _binary, At(""), script, $"{host}", folder, $"{_ports[0]}", $"{_ports[1]}"],
        environment: s_environment, limit: Limit);

    public async Task<string> RunAsync(string script)
    {
        CommandResult result = await TryAsync(script);
        Assert.True(result.ExitCode == 0, $"{script}\n{result}");
        return result.Output;
    }

    /// <summary>Returns a client of one member, with the certificate in a directory.</summary>
    public EtcdClient Connect(int host, string identity)
    {
        var pair = X509Certificate2.CreateFromPemFile(At($"{identity}/client.crt"), At($"{identity}/client.key"));
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.ImportFromPemFile(At("client/ca.crt"));
        return new EtcdClient(new Uri($"https://127.0.0.{host}:{_ports[0]}"), new()
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(pair, null, offline: true),
            CertificateChainPolicy = policy,
            AllowTlsResume = false,
        });
    }

    public string At(string name) => Path.Combine(_directory.At("work"), name);

    public async ValueTask DisposeAsync()
    {
        await KillAllAsync();
        _directory.Dispose();
    }

    private void Launch(int host)
    {
        // A real host could not listen on the address of another.
        const string Service = """
            cd "$1"; exec 2>&1
            grep "^listen-peer-urls:.*//127.0.0.$2:" etc/etcdnet.yml && exec "$0" --config-file etc/etcdnet.yml
            """;
        string[] arguments = ["-c", Service, _binary, At($"host{host}"), $"{host}"];
        _members[host] = (Command.Start("sh", arguments, s_environment), []);
    }

    private List<string> LogOf(int host)
    {
        (Command process, List<string> log) = _members[host];
        log.AddRange(process.TakeLines());
        return log;
    }

    private async Task StopAsync(int host)
    {
        if (!_members.Remove(host, out var member))
            return;
        await using Command process = member.Process;
        if (!process.HasExited)
            await Command.RunAsync("sh", ["-c", $"kill {process.Id}"]);
        await process.FinishAsync(Limit);
    }

    private async Task KillAllAsync()
    {
        foreach ((Command process, _) in _members.Values)
            await process.DisposeAsync();
        _members.Clear();
    }
}
