using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Patroni;

/// <summary>
/// A Patroni process and its PostgreSQL server on 127.0.0.1. If the tests run as root, it runs as the postgres user,
/// because PostgreSQL does not run as root. Not thread-safe.
/// </summary>
internal sealed class PatroniMember : IAsyncDisposable
{
    /// <summary>The etcd user name of a member that has a password.</summary>
    public const string EtcdUser = "patroni";

    private static readonly string _binaries = NewestPostgres();
    private static readonly TimeSpan _killLimit = TimeSpan.FromSeconds(20);
    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(10) };

    private readonly string _folder;
    private readonly string _restApi;
    private readonly int _port;
    private Command? _patroni;

    /// <summary>Writes the member's configuration file.</summary>
    /// <param name="name">The member's name.</param>
    /// <param name="parent">The directory in which the member's directory is created.</param>
    /// <param name="etcd">The address of etcd.</param>
    /// <param name="password">The password of <see cref="EtcdUser"/>, or null for no authentication.</param>
    /// <param name="authority">The CA for its client certificate, or null for no TLS.</param>
    /// <param name="v2">Whether to use the v2 API. The address is then a comma-separated list.</param>
    public PatroniMember(
        string name, string parent, string etcd, string? password, TestCertificates? authority, bool v2)
    {
        Name = name;
        _folder = Path.Combine(parent, name);
        Directory.CreateDirectory(_folder);
        var ports = FreePorts.Take(2);
        _port = ports[0];
        _restApi = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{ports[1]}");
        // This Patroni version lists etcd's members without a token, which newer etcd releases reject. use_proxies
        // skips that call.
        var login = password is null ? "" : $", username: {EtcdUser}, password: {password}, use_proxies: true";
        var access = login + (authority is null ? "" : IdentityOf(name, authority));
        var section = v2 ? $"etcd: {{ hosts: '{etcd}'{access} }}" : $"etcd3: {{ host: {etcd}{access} }}";
        File.WriteAllText(Settings, SettingsText(section));
    }

    /// <summary>The member's name in Patroni and etcd.</summary>
    public string Name { get; }

    /// <summary>The path of the configuration file, which patronictl also reads.</summary>
    public string Settings => Path.Combine(_folder, "patroni.yml");

    private string Data => Path.Combine(_folder, "data");

    private string PidFile => Path.Combine(Data, "postmaster.pid");

    /// <summary>Starts Patroni, which in turn starts PostgreSQL.</summary>
    public async Task StartAsync()
    {
        var root = Environment.IsPrivilegedProcess;
        if (root)
        {
            var owned = await Command.RunAsync("chown", ["-R", "postgres:postgres", _folder]);
            Assert.True(owned.ExitCode == 0, owned.Error);
        }

        // Avoid runuser: it remains as the parent process, and killing it would not kill Patroni.
        string[] launcher = root ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--"] : [];
        // Run in the member's directory, because the postgres user may not have access to the checkout.
        string[] commandLine = [.. launcher, "env", "-C", _folder, "/usr/bin/patroni", Settings];
        var environment = new Dictionary<string, string> { ["HOME"] = _folder };
        _patroni = Command.Start(commandLine[0], commandLine[1..], environment);
    }

    /// <summary>Sends SIGKILL to Patroni and all PostgreSQL processes.</summary>
    public async Task KillAsync()
    {
        if (_patroni is null)
            return;
        var patroni = _patroni;
        _patroni = null;
        patroni.Kill();
        if (File.Exists(PidFile))
        {
            var postmaster = int.Parse(File.ReadLines(PidFile).First(), CultureInfo.InvariantCulture);
            await KillAsync([postmaster, .. ChildrenOf(postmaster)]);
        }

        await patroni.DisposeAsync();
    }

    /// <summary>
    /// Returns whether a REST path such as <c>/leader</c>, <c>/replica</c> or <c>/sync</c> returns 200. Returns false
    /// if Patroni is unreachable.
    /// </summary>
    public async Task<bool> IsAsync(string path)
    {
        try
        {
            using var response = await _http.GetAsync(new Uri($"http://{_restApi}{path}"));
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns whether the member holds the leader key and accepts writes. A promotion finishes some time after the key
    /// is acquired.
    /// </summary>
    public async Task<bool> LeadsAsync() =>
        await IsAsync("/leader") && await PsqlAsync("SELECT pg_is_in_recovery()") is { ExitCode: 0, Output: "f\n" };

    /// <summary>Returns the status from Patroni's REST API.</summary>
    public async Task<JsonElement> StatusAsync() =>
        JsonElement.Parse(await _http.GetStringAsync(new Uri($"http://{_restApi}/patroni")));

    /// <summary>Runs a SQL statement that must succeed and returns the result lines.</summary>
    public async Task<string[]> SqlAsync(string statement)
    {
        var result = await PsqlAsync(statement);
        Assert.True(result.ExitCode == 0, $"{Name}: {statement}: {result.Error}");
        return result.Lines;
    }

    /// <summary>Returns the last lines of Patroni's log.</summary>
    public string LogTail()
    {
        var log = Path.Combine(_folder, "patroni.log");
        return File.Exists(log) ? string.Join('\n', File.ReadLines(log).TakeLast(60)) : "no log";
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await KillAsync();

    /// <summary>
    /// Issues a certificate and key into the member's directory, where the postgres user can read them.
    /// </summary>
    private string IdentityOf(string name, TestCertificates authority)
    {
        var (certificate, key) = authority.Issue(name);
        var files = new Dictionary<string, string> { ["cacert"] = authority.Authority, ["cert"] = certificate, ["key"] = key };
        foreach (var (setting, file) in files)
            File.Copy(file, Path.Combine(_folder, setting));
        return ", protocol: https" + string.Concat(files.Keys.Select(setting => $", {setting}: {_folder}/{setting}"));
    }

    /// <summary>
    /// Builds the configuration. A silent leader is replaced after 8 s, which still covers two loops and two etcd
    /// timeouts. Failsafe mode lets the leader continue without etcd while it reaches all members. fsync is off,
    /// because the page cache survives a killed process.
    /// </summary>
    private string SettingsText(string etcdSection) => string.Create(
        CultureInfo.InvariantCulture,
        $$"""
        scope: conformance
        name: {{Name}}
        log: {dir: {{_folder}}, level: INFO}
        restapi: { listen: {{_restApi}}, connect_address: {{_restApi}} }
        {{etcdSection}}
        bootstrap:
          dcs:
            ttl: 8
            loop_wait: 1
            retry_timeout: 3
            synchronous_mode: true
            failsafe_mode: true
            postgresql: {use_pg_rewind: true}
          initdb: [encoding: UTF8, data-checksums, no-sync]
          pg_hba: [local all all trust, host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
        postgresql:
          listen: 127.0.0.1:{{_port}}
          connect_address: 127.0.0.1:{{_port}}
          data_dir: {{Data}}
          pgpass: {{_folder}}/pgpass
          bin_dir: {{_binaries}}
          authentication: { superuser: { username: postgres }, replication: { username: replicator } }
          parameters: {unix_socket_directories: {{_folder}}, shared_buffers: 16MB, fsync: off}

        """);

    private Task<CommandResult> PsqlAsync(string statement)
    {
        var port = _port.ToString(CultureInfo.InvariantCulture);
        return Command.RunAsync($"{_binaries}/psql", ["-h", "127.0.0.1", "-p", port, "-U", "postgres", "-d", "postgres", "-XAtq", "-c", statement]);
    }

    private static string NewestPostgres() =>
        Directory.GetDirectories("/usr/lib/postgresql").Select(d => Path.Combine(d, "bin")).Where(d => File.Exists(Path.Combine(d, "postgres"))).Order().Last();

    private static int[] ChildrenOf(int parent) =>
        [.. Directory.EnumerateDirectories("/proc").Select(Path.GetFileName).Where(n => int.TryParse(n, out _)).Select(n => int.Parse(n!, CultureInfo.InvariantCulture))
            .Where(id => ParentOf(id) == parent)];

    private static int ParentOf(int id)
    {
        try
        {
            // The format is "pid (name) state parent ...", and the name may contain spaces and parentheses.
            var stat = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{id}/stat"));
            return int.Parse(stat[(stat.LastIndexOf(')') + 2)..].Split(' ')[1], CultureInfo.InvariantCulture);
        }
        catch (IOException)
        {
            return 0;
        }
    }

    private static async Task KillAsync(IEnumerable<int> ids)
    {
        foreach (var id in ids)
        {
            try
            {
                using var process = Process.GetProcessById(id);
                process.Kill();
                await process.WaitForExitAsync().WaitAsync(_killLimit);
            }
            catch (Exception e) when (e is ArgumentException or InvalidOperationException)
            {
                // The process already exited, as PostgreSQL's processes do when the postmaster dies.
            }
        }
    }
}
