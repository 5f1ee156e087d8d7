using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using EtcdNet.Cli.Setup;
using EtcdNet.Configuration;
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

    private string TokenFile => System.IO.Path.Combine(Path, LocalMember.TokenFile);

    /// <summary>Returns the existing members, or creates new ones.</summary>
    /// <param name="count">The number of members; null for the existing number, or three.</param>
    /// <param name="firstPort">The first port; null for the existing ports, or free ones.</param>
    /// <param name="replicas">The number of further members that are replicas; null for the existing ones.</param>
    /// <exception cref="ConfigurationException">The existing cluster differs, or a port is in use.</exception>
    public IReadOnlyList<LocalMember> Open(int? count, int? firstPort, int? replicas = null)
    {
        if (File.Exists(MembersFile))
            return Known(count, firstPort, replicas);
        if (Directory.Exists(Path) && Directory.EnumerateFileSystemEntries(Path).Any())
            throw new ConfigurationException($"{Path} is not empty, and holds no local cluster: choose another --data-dir");
        int voters = count ?? 3, needed = (voters + (replicas ?? 0)) * PortsPerMember;
        int[] ports = firstPort is { } first ? [.. Enumerable.Range(first, needed)] : LocalPorts.Free(needed);
        LocalMember[] members =
        [
            .. ports.Chunk(PortsPerMember).Select((pair, index) => new LocalMember(
                index < voters ? $"m{index + 1}" : $"r{index - voters + 1}", pair[0], pair[1], index >= voters)),
        ];
        EnsurePortsFree(members, "choose another --port, or leave it out for free ones");
        FileDisk.Create().CreateDirectoryWithParents(Path);
        if (replicas > 0)
            PrivateFile.Write(TokenFile, RandomNumberGenerator.GetHexString(64));
        File.WriteAllLines(MembersFile, members.Select(
            static m => $"{m.Name} {m.ClientPort} {m.PeerPort}{(m.IsReplica ? " replica" : "")}"));
        return members;
    }

    private LocalMember[] Known(int? count, int? firstPort, int? replicas)
    {
        LocalMember[] members = [.. File.ReadAllLines(MembersFile).Where(static line => !string.IsNullOrWhiteSpace(line)).Select(Read)];
        if (members.Length == 0)
            throw new InvalidDataException($"{MembersFile} lists no members");
        RequireCount("members", count, members.Count(static member => !member.IsReplica));
        RequireCount("replicas", replicas, members.Count(static member => member.IsReplica));
        if (firstPort is { } port && port != members[0].ClientPort)
            throw new ConfigurationException(
                $"the cluster in {Path} uses ports starting at {members[0].ClientPort}: leave out --port, or choose "
                + "another --data-dir");
        EnsurePortsFree(members, $"is the cluster in {Path} already running?");
        return members;
    }

    private void RequireCount(string flag, int? wanted, int actual)
    {
        if ((wanted ?? actual) != actual)
        {
            throw new ConfigurationException($"the cluster in {Path} has {actual} {flag}, not {wanted}: leave out "
                + $"--{flag}, or choose another --data-dir");
        }
    }

    private LocalMember Read(string line) =>
        line.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            is [var name, var client, var peer, .. var role] && role is [] or ["replica"]
            && System.IO.Path.GetFileName(name) == name && Port(client) is { } clientPort && Port(peer) is { } peerPort
            ? new LocalMember(name, clientPort, peerPort, role.Length > 0)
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
