namespace EtcdNet.Benchmarks.Costs;

/// <summary>
/// Attributes a stack sample to a server component, using the innermost function that belongs to one.
/// </summary>
internal static class CostParts
{
    private const string Rest = "the rest";
    private const string Rpc = "EtcdNet_AspNetCore_EtcdNet_AspNetCore_Rpc_";

    /// <summary>The components and the prefixes of their function names.</summary>
    private static readonly (string Name, string[] Prefixes)[] _parts =
    [
        ("kernel: disk", ["fdatasync", "__libc_pwrite", "__libc_pread", "sync_file_range", "asm_common_interrupt"]),
        ("kernel: network", ["__send", "__libc_recv", "__x64_sys_shutdown", "__x64_sys_accept", "__x64_sys_close"]),
        ("kernel: waking and switching threads", ["epoll_wait", "do_futex", "eventfd_", "syscall", "__x64_sys_sched_yield", "asm_sysvec_reschedule"]),
        ("allocation, garbage collector", ["WKS::", "RhpNew"]),
        ("HTTP, sockets",
            ["EtcdNet_Grpc_EtcdNet_Grpc_Transport", "Microsoft_AspNetCore_Server", "System_Net_"]),
        // The statistics are partly inlined into the observer, so its other work is counted with them.
        ("client statistics, call observer", [Rpc + "ClientRegistry", Rpc + "ConnectedClient", Rpc + "CallObserver"]),
        ("running a call, JSON, metrics",
            ["EtcdNet_Grpc_", "EtcdNet_AspNetCore_", "Grpc_", "Prometheus_", "EtcdNet_Core_EtcdNet_Core_Metrics"]),
        ("protobuf", ["Google_Protobuf_", "EtcdNet_Protocol_"]),
        ("consensus, peers", ["EtcdNet_Raft_", "EtcdNet_Peer_", "EtcdNet_Core_EtcdNet_Core_Consensus"]),
        ("services, watches, leases", ["EtcdNet_Core_"]),
        ("state machine, key index", ["EtcdNet_StateMachine_"]),
        ("log, store", ["EtcdNet_Storage_", "FASTER_"]),
    ];

    public static IEnumerable<string> Names => _parts.Select(static part => part.Name).Append(Rest);

    /// <summary>Returns the component for a stack from <see cref="Perf"/>.</summary>
    public static string Of(string stack) => stack.Split('\n', StringSplitOptions.TrimEntries)
        .Select(static line => line[(line.IndexOf(' ', StringComparison.Ordinal) + 1)..])
        .SelectMany(static function => _parts.Where(part => part.Prefixes.Any(prefix => function.StartsWith(prefix, StringComparison.Ordinal))))
        .Select(static part => part.Name)
        .FirstOrDefault(Rest);
}
