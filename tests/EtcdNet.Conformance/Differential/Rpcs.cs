using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf.Reflection;

namespace EtcdNet.Conformance.Differential;

/// <summary>
/// Looks up etcd's RPCs by their unique short names, such as <c>Put</c> or <c>RoleGet</c>. RPCs of the gRPC health
/// service have a prefix, as in <c>HealthCheck</c>.
/// </summary>
internal static class Rpcs
{
    /// <summary>
    /// The streaming range RPC, which the oracle lacks. The oracle gets a plain Range, and the tested server's chunks
    /// are merged for comparison.
    /// </summary>
    public const string RangeStream = "RangeStream";

    private static readonly Dictionary<string, MethodDescriptor> _methods =
        new[] { RpcReflection.Descriptor, V3LockReflection.Descriptor, V3ElectionReflection.Descriptor, HealthReflection.Descriptor }
            .SelectMany(static file => file.Services).SelectMany(static service => service.Methods).ToDictionary(ShortName);

    /// <summary>Returns the gRPC path of an RPC.</summary>
    public static string PathOf(string rpc) => $"/{_methods[rpc].Service.FullName}/{_methods[rpc].Name}";

    /// <summary>Returns the gRPC path to call on the oracle.</summary>
    public static string OraclePathOf(string rpc) => PathOf(rpc == RangeStream ? "Range" : rpc);

    /// <summary>Returns whether the RPC is client-streaming.</summary>
    public static bool TakesMany(string rpc) => _methods[rpc].IsClientStreaming;

    /// <summary>Returns the response type of an RPC.</summary>
    public static MessageDescriptor AnswerOf(string rpc) => _methods[rpc == RangeStream ? "Range" : rpc].OutputType;

    private static string ShortName(MethodDescriptor method) => method.Service.Name == "Health" ? $"Health{method.Name}" : method.Name;
}
