using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Embedded.Running;

/// <summary>
/// A member's options with ports and data directory resolved, reusable across restarts. Disposing it releases the ports
/// and deletes the directory if it is temporary.
/// </summary>
internal sealed class ResolvedMemberOptions : IDisposable
{
    private const string FreeLoopbackPort = "http://127.0.0.1:0";

    private static readonly TimeSpan s_defaultRetention = TimeSpan.FromMinutes(5);

    private readonly List<ReservedPort> _ports = [];
    private readonly Dictionary<string, string> _flags;
    private readonly bool _isTemporary;
    private readonly bool _isPrivate;
    private readonly TimeSpan? _retention;

    // Members must find each other at their stored URLs, so this file keeps a free peer port for the next start.
    private readonly string? _peerPortFile;

    /// <param name="options">The options.</param>
    /// <param name="hasPeers">Whether the member is one of several in an <see cref="EtcdCluster"/>.</param>
    /// <exception cref="EtcdMemberException">A URL cannot be used, or an option conflicts with a flag.</exception>
    public ResolvedMemberOptions(EtcdMemberOptions options, bool hasPeers = false)
    {
        (Name, RootPassword) = (options.Name, options.RootPassword);
        Loggers = options.LoggerFactory ?? NullLoggerFactory.Instance;
        _flags = new Dictionary<string, string>(options.Flags, StringComparer.Ordinal);
        string? compaction = FindFlag(static name => name.StartsWith("auto-compaction-", StringComparison.Ordinal));
        if (options.AutoCompactionRetention is not null && compaction is not null)
            throw Conflict(nameof(options.AutoCompactionRetention), compaction);
        try
        {
            _isTemporary = string.IsNullOrEmpty(options.DataDirectory);
            if (hasPeers && !_isTemporary)
                _peerPortFile = Path.GetFullPath(Path.Combine(options.DataDirectory!, "peer-port"));
            ClientUrl = UrlOf(
                options.ClientUrl, nameof(options.ClientUrl), 0, "listen-client-urls", "advertise-client-urls");
            int clientPorts = _ports.Count;
            PeerUrl = UrlOf(
                options.PeerUrl, nameof(options.PeerUrl), ReadPeerPort(), "listen-peer-urls",
                "initial-advertise-peer-urls");
            // Other processes may have joined at a fixed peer URL, and may need a longer history.
            _isPrivate = _ports.Count > clientPorts && !NamesCluster;
            _retention = options.AutoCompactionRetention
                ?? (compaction is null && _isPrivate ? s_defaultRetention : null);
            DataDirectory = _isTemporary ? Directory.CreateTempSubdirectory("etcdnet-").FullName : Path.GetFullPath(options.DataDirectory!);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Name { get; }

    /// <summary>
    /// The client URL, or null if the application set it with etcd flags such as <c>listen-client-urls</c>.
    /// </summary>
    public string? ClientUrl { get; }

    /// <summary>
    /// The peer URL, or null if the application set it with etcd flags such as <c>listen-peer-urls</c>.
    /// </summary>
    public string? PeerUrl { get; }

    public string DataDirectory { get; }

    public string? RootPassword { get; }

    public ILoggerFactory Loggers { get; }

    /// <summary>The ports that were chosen for the member.</summary>
    public IReadOnlyList<ReservedPort> Ports => _ports;

    /// <summary>The value of <c>--initial-cluster</c>. Null for a single member, or if flags configure it.</summary>
    public string? InitialCluster { get; set; }

    /// <summary>The flags that the application set in its options.</summary>
    public IEnumerable<KeyValuePair<string, string>> OwnFlags => _flags;

    /// <summary>Whether the options describe a cluster of only this member, on a free peer port.</summary>
    public bool StartsAlone => _isPrivate && InitialCluster is null;

    private bool NamesCluster => FindFlag(static name => name is "initial-cluster" or "etcdnet-join"
        || name.StartsWith("discovery", StringComparison.Ordinal)) is not null;

    public EtcdClient CreateClient(IEnumerable<string> urls, Action<EtcdClientOptions>? configure)
    {
        var options = new EtcdClientOptions { Endpoints = [.. urls] };
        if (RootPassword is not null)
            (options.User, options.Password) = ("root", RootPassword);
        configure?.Invoke(options);
        return new EtcdClient(options, Loggers.CreateLogger<EtcdClient>());
    }

    /// <summary>Notes the peer port for the next start. The member must have created its directory.</summary>
    public void SavePeerPort()
    {
        if (_peerPortFile is null || new Uri(PeerUrl!).Port == ReadPeerPort())
            return;
        using var file = new FileStream(_peerPortFile, FileMode.Create);
        file.Write(Encoding.ASCII.GetBytes($"{new Uri(PeerUrl!).Port}\n"));
        file.Flush(flushToDisk: true);
    }

    /// <summary>Returns the command-line arguments for the options other than the flags and the password.</summary>
    public IEnumerable<string> Arguments()
    {
        yield return $"--name={Name}";
        yield return $"--data-dir={DataDirectory}";
        if (_retention is { } retention)
            yield return $"--auto-compaction-retention={retention.Ticks / TimeSpan.TicksPerMicrosecond}us";
        if (ClientUrl is not null)
        {
            yield return $"--listen-client-urls={ClientUrl}";
            yield return $"--advertise-client-urls={ClientUrl}";
        }
        if (PeerUrl is null)
            yield break;
        yield return $"--listen-peer-urls={PeerUrl}";
        yield return $"--initial-advertise-peer-urls={PeerUrl}";
        if (!NamesCluster)
            yield return $"--initial-cluster={InitialCluster ?? $"{Name}={PeerUrl}"}";
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _ports.ForEach(static port => port.Dispose());
        if (_isTemporary && Directory.Exists(DataDirectory))
            Directory.Delete(DataDirectory, recursive: true);
    }

    private static EtcdMemberException Conflict(string option, string flag) =>
        new($"{option} and the flag {flag} conflict; set only one of them");

    private string? FindFlag(Func<string, bool> matches) =>
        _flags.Keys.FirstOrDefault(name => matches(name.Trim().TrimStart('-')));

    private int ReadPeerPort() =>
        File.Exists(_peerPortFile) && ushort.TryParse(File.ReadAllText(_peerPortFile), out ushort port) ? port : 0;

    /// <summary>
    /// Resolves a URL option. For port 0, it reserves the previous port or else a free one. Returns null if flags
    /// configure the URL.
    /// </summary>
    private string? UrlOf(string? option, string optionName, int previousPort, params string[] flags)
    {
        if (FindFlag(name => flags.Contains(name)) is { } flag)
            return string.IsNullOrEmpty(option) ? null : throw Conflict(optionName, flag);
        if (EtcdUrl.TryParseList([string.IsNullOrEmpty(option) ? FreeLoopbackPort : option], out IReadOnlyList<EtcdUrl> urls) is { } error)
            throw new EtcdMemberException($"{optionName}: {Redactor.Of(error)}");
        EtcdUrl url = urls[0];
        if (url.Port != 0)
            return url.Text;
        try
        {
            var port = new ReservedPort(url.Address ?? IPAddress.Loopback, previousPort);
            _ports.Add(port);
            return url.Text[..^1] + port.Number;
        }
        catch (SocketException unavailable)
        {
            string problem = previousPort == 0 ? "has no free port" : $"needs its previous port {previousPort}";
            throw new EtcdMemberException($"{optionName}: {url.Text} {problem}: {unavailable.Message}", unavailable);
        }
    }
}
