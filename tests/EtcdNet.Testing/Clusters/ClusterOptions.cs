using System.Runtime.CompilerServices;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Clusters;

/// <summary>The disks of each member.</summary>
public enum ClusterDisks
{
    /// <summary>A directory on the machine's disk.</summary>
    None,

    /// <summary>A <see cref="LoopDisk"/> for the data directory.</summary>
    Data,

    /// <summary>A <see cref="LoopDisk"/> for the data directory, and another for the WAL.</summary>
    DataAndWal,
}

/// <summary>Describes a <see cref="ProcessCluster"/>. The default is three plaintext members on 127.0.0.1.</summary>
/// <param name="file">The file of the test, which the compiler supplies.</param>
/// <param name="test">The name of the test, which the compiler supplies.</param>
public sealed class ClusterOptions([CallerFilePath] string file = "", [CallerMemberName] string test = "")
{
    /// <summary>The name of the directory that receives the logs.</summary>
    public string Name { get; } = $"{Path.GetFileNameWithoutExtension(file)}.{test}";

    /// <summary>The number of members, without replicas.</summary>
    public int Size { get => Targets?.Count ?? field; init; } = 3;

    /// <summary>
    /// The number of replicas that <see cref="ProcessCluster.StartAsync(ClusterOptions)"/> adds after the voters.
    /// Unless <see cref="Flags"/> sets <c>--max-learners</c>, that of EtcdNet members is one higher.
    /// </summary>
    public int Replicas { get; init; }

    /// <summary>The program of all members. The default is <see cref="ServerTarget.UnderTest"/>.</summary>
    public ServerTarget? Target { get; init; }

    /// <summary>One program per member, instead of <see cref="Target"/> and <see cref="Size"/>.</summary>
    public IReadOnlyList<ServerTarget>? Targets { get; init; }

    /// <summary>Flags for every start of every member.</summary>
    public IReadOnlyList<string> Flags { get; init; } = [];

    /// <summary>Adjusts each member before its first start, including members that are added later.</summary>
    public Action<ClusterMember>? Configure { get; init; }

    /// <summary>Whether both ports require mutual TLS.</summary>
    public bool HasTls { get; init; }

    /// <summary>Whether <see cref="ProcessCluster.StartAsync(ClusterOptions)"/> enables authentication.</summary>
    public bool HasAuthentication { get; init; }

    /// <summary>Whether each member has a network namespace, so that tests can break its links.</summary>
    public bool HasNamespaces { get; init; }

    /// <summary>The dedicated disks, which tests can fill or freeze.</summary>
    public ClusterDisks Disks { get; init; }

    /// <summary>Whether tests can delay the syncs of running members.</summary>
    public bool HasSlowSyncs { get; init; }

    /// <summary>
    /// The size of each member's container, or 0 for none. This is a memory cgroup if possible, and otherwise the heap
    /// limit that a member would choose in such a container.
    /// </summary>
    public int MemoryMebibytes { get; init; }

    /// <summary>
    /// The heap limit of each member, or 0 for none. Use it with <see cref="Disks"/>, which are in memory and would
    /// count against a cgroup.
    /// </summary>
    public int HeapMebibytes { get; init; }

    /// <summary>
    /// If positive, the members have no <c>--initial-cluster</c>, and <see cref="ProcessCluster.JoinFlags"/> lists
    /// this many of them. Their names are etcd-0, etcd-1 and so on, as in a StatefulSet, instead of m0, m1 and so on.
    /// </summary>
    public int JoinListSize { get; init; }
}
