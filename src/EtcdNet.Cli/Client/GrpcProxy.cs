using EtcdNet.Configuration;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Recognizes <c>etcd grpc-proxy</c>, which lists proxies instead of the members, and passes each other request to any
/// member.
/// </summary>
internal static class GrpcProxy
{
    /// <summary>Describes a proxy, for the end of a message.</summary>
    public const string Description = "a gRPC proxy, which hides the members";

    /// <summary>Whether a proxy made a member list. Only then do the list and all its entries lack an ID.</summary>
    public static bool Made(MemberListResponse? list) =>
        list is { Header: null or { MemberId: 0 } } && list.Members.All(static member => member.ID == 0);

    /// <summary>Returns a member list that a command can follow.</summary>
    /// <exception cref="ConfigurationException">A proxy made the list.</exception>
    public static MemberListResponse RequireMembers(MemberListResponse list) => Made(list) ? throw Error() : list;

    /// <summary>Returns the error of a command that needs the members.</summary>
    public static ConfigurationException Error() =>
        new($"the endpoint is {Description}: set --endpoints to the members' own client URLs", exitCode: 2);
}
