using Microsoft.Extensions.Logging;

namespace EtcdNet;

/// <summary>
/// The settings of an <see cref="EtcdMember"/>. By default it is a single-member cluster on free ports of 127.0.0.1,
/// with a temporary data directory.
/// </summary>
public sealed class EtcdMemberOptions
{
    /// <summary>Gets or sets the name of the member in its cluster.</summary>
    public string Name { get; set; } = "default";

    /// <summary>
    /// Gets or sets the data directory. The member resumes from any data that it finds there. The default,
    /// <see langword="null"/>, uses a temporary directory that is deleted when the member is disposed.
    /// </summary>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// Gets or sets the URL for clients, such as <c>http://127.0.0.1:2379</c>. Port 0 selects a free port. The default,
    /// <see langword="null"/>, means <c>http://127.0.0.1:0</c>.
    /// </summary>
    public string? ClientUrl { get; set; }

    /// <summary>Gets or sets the URL for the other members, in the form of <see cref="ClientUrl"/>.</summary>
    public string? PeerUrl { get; set; }

    /// <summary>
    /// Gets or sets the password of the user <c>root</c>, with which the member enables authentication before it serves
    /// clients. It does not change the password of a store that already has authentication. With the default,
    /// <see langword="null"/>, a new store is open to every process that reaches <see cref="ClientUrl"/>.
    /// </summary>
    public string? RootPassword { get; set; }

    /// <summary>
    /// Gets or sets how long old revisions are kept. <see cref="TimeSpan.Zero"/> turns automatic compaction off. The
    /// default, <see langword="null"/>, means five minutes, unless <see cref="Flags"/> configure the compaction or name
    /// a cluster, or the peer port is fixed. Other members may then need a longer history.
    /// </summary>
    public TimeSpan? AutoCompactionRetention { get; set; }

    /// <summary>
    /// Gets additional etcd flags by name, such as <c>["quota-backend-bytes"] = "1000000"</c>. Environment variables
    /// (<c>ETCD_*</c>) are ignored.
    /// </summary>
    public IDictionary<string, string> Flags { get; } = new Dictionary<string, string>(StringComparer.Ordinal);

    /// <summary>
    /// Gets or sets the logger factory. The member logs in the category <c>EtcdNet.EtcdMember</c>. With the default,
    /// <see langword="null"/>, a hosted member uses the host's logging and any other member does not log.
    /// </summary>
    public ILoggerFactory? LoggerFactory { get; set; }
}
