using System.Net;
using System.Net.Sockets;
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

    private readonly List<ReservedPort> _ports = [];
    private readonly Dictionary<string, string> _flags;
    private readonly bool _isTemporary;

    /// <exception cref="EtcdMemberException">A URL cannot be used.</exception>
    public ResolvedMemberOptions(EtcdMemberOptions options)
    {
        Name = options.Name;
        Loggers = options.LoggerFactory ?? NullLoggerFactory.Instance;
        _flags = new Dictionary<string, string>(options.Flags, StringComparer.Ordinal);
        try
        {
            ClientUrl = UrlOf(options.ClientUrl, nameof(options.ClientUrl), "listen-client-urls", "advertise-client-urls");
            PeerUrl = UrlOf(options.PeerUrl, nameof(options.PeerUrl), "listen-peer-urls", "initial-advertise-peer-urls");
            _isTemporary = string.IsNullOrEmpty(options.DataDirectory);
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

    public ILoggerFactory Loggers { get; }

    /// <summary>The ports that were chosen for the member.</summary>
    public IReadOnlyList<ReservedPort> Ports => _ports;

    /// <summary>The value of <c>--initial-cluster</c>. Null for a single member, or if flags configure it.</summary>
    public string? InitialCluster { get; set; }

    /// <summary>The flags that the application set in its options.</summary>
    public IEnumerable<KeyValuePair<string, string>> OwnFlags => _flags;

    /// <summary>
    /// Returns the command-line arguments for the name, the data directory, the URLs and the initial cluster.
    /// </summary>
    public IEnumerable<string> Arguments()
    {
        yield return $"--name={Name}";
        yield return $"--data-dir={DataDirectory}";
        if (ClientUrl is not null)
        {
            yield return $"--listen-client-urls={ClientUrl}";
            yield return $"--advertise-client-urls={ClientUrl}";
        }
        if (PeerUrl is null)
            yield break;
        yield return $"--listen-peer-urls={PeerUrl}";
        yield return $"--initial-advertise-peer-urls={PeerUrl}";
        if (!_flags.Keys.Any(static name => name.TrimStart('-') is "initial-cluster" || name.TrimStart('-').StartsWith("discovery", StringComparison.Ordinal)))
            yield return $"--initial-cluster={InitialCluster ?? $"{Name}={PeerUrl}"}";
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _ports.ForEach(static port => port.Dispose());
        if (_isTemporary && Directory.Exists(DataDirectory))
            Directory.Delete(DataDirectory, recursive: true);
    }

    /// <summary>
    /// Resolves a URL option, and reserves a free port for port 0. Returns null if flags configure the URL.
    /// </summary>
    private string? UrlOf(string? option, string optionName, params string[] flags)
    {
        string? flag = _flags.Keys.FirstOrDefault(name => flags.Contains(name.TrimStart('-')));
        if (flag is not null)
            return string.IsNullOrEmpty(option) ? null : throw new EtcdMemberException($"{optionName} and the flag {flag} conflict; set only one of them");
        if (EtcdUrl.TryParseList([string.IsNullOrEmpty(option) ? FreeLoopbackPort : option], out IReadOnlyList<EtcdUrl> urls) is { } error)
            throw new EtcdMemberException($"{optionName}: {Redactor.Of(error)}");
        EtcdUrl url = urls[0];
        if (url.Port != 0)
            return url.Text;
        try
        {
            var port = new ReservedPort(url.Address ?? IPAddress.Loopback);
            _ports.Add(port);
            return url.Text[..^1] + port.Number;
        }
        catch (SocketException unavailable)
        {
            throw new EtcdMemberException($"{optionName}: {url.Text} has no free port: {unavailable.Message}", unavailable);
        }
    }
}
