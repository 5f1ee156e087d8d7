using System.Globalization;
using System.Net;
using EtcdNet.AspNetCore.Common;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>
/// The directory of a local cluster. It holds a data directory and a log file for each member, and a file of their
/// ports, which must not change because members store each other's URLs.
/// </summary>
internal sealed class LocalClusterFolder(string path)
{
    private const string FileName = "members";
    private const int PortsPerMember = 2;

    /// <summary>The absolute path of the directory.</summary>
    public string Path { get; } = System.IO.Path.GetFullPath(path);

    private string MembersFile => System.IO.Path.Combine(Path, FileName);

    /// <summary>Returns the existing members, or creates new ones.</summary>
    /// <param name="count">The number of members; null for the existing number, or three.</param>
    /// <param name="firstPort">The first port; null for the existing ports, or free ones.</param>
    /// <exception cref="ConfigurationException">The existing cluster differs, or a port is in use.</exception>
    public IReadOnlyList<LocalMember> Open(int? count, int? firstPort)
    {
        if (File.Exists(MembersFile))
            return Known(count, firstPort);
        if (Directory.Exists(Path) && Directory.EnumerateFileSystemEntries(Path).Any())
            throw new ConfigurationException($"{Path} is not empty, and holds no local cluster: choose another --data-dir");
        int needed = (count ?? 3) * PortsPerMember;
        int[] ports = firstPort is { } first ? [.. Enumerable.Range(first, needed)] : LocalPorts.Free(needed);
        LocalMember[] members = [.. ports.Chunk(PortsPerMember).Select(static (pair, index) => new LocalMember($"m{index + 1}", pair[0], pair[1]))];
        EnsurePortsFree(members, "choose another --port, or leave it out for free ones");
        FileDisk.Create().CreateDirectoryWithParents(Path);
        File.WriteAllLines(MembersFile, members.Select(static member => $"{member.Name} {member.ClientPort} {member.PeerPort}"));
        return members;
    }

    private LocalMember[] Known(int? count, int? firstPort)
    {
        LocalMember[] members = [.. File.ReadAllLines(MembersFile).Where(static line => !string.IsNullOrWhiteSpace(line)).Select(Read)];
        if (members.Length == 0)
            throw new InvalidDataException($"{MembersFile} lists no members");
        if (count is { } wanted && wanted != members.Length)
            throw new ConfigurationException($"the cluster in {Path} has {members.Length} members, not {wanted}: leave out --members, or choose another --data-dir");
        if (firstPort is { } port && port != members[0].ClientPort)
            throw new ConfigurationException(
                $"the cluster in {Path} uses ports starting at {members[0].ClientPort}: leave out --port, or choose "
                + "another --data-dir");
        EnsurePortsFree(members, $"is the cluster in {Path} already running?");
        return members;
    }

    private LocalMember Read(string line) =>
        line.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) is [var name, var client, var peer]
            && System.IO.Path.GetFileName(name) == name && Port(client) is { } clientPort && Port(peer) is { } peerPort
            ? new LocalMember(name, clientPort, peerPort)
            : throw new InvalidDataException($"{MembersFile}: \"{line}\" is not a name and two ports");

    private static int? Port(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int port) && port is > 0 and <= IPEndPoint.MaxPort ? port : null;

    private static void EnsurePortsFree(IEnumerable<LocalMember> members, string advice)
    {
        int[] taken = [.. members.SelectMany(static member => new[] { member.ClientPort, member.PeerPort }).Where(static port => !LocalPorts.IsFree(port))];
        if (taken.Length > 0)
            throw new ConfigurationException($"127.0.0.1:{taken[0]} is in use: {advice}");
    }
}
