using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>
/// Three scripted members with mutual TLS and authentication. The test's clients are root by their certificate, while
/// <c>etcdnet migrate</c> needs root's password.
/// </summary>
internal sealed class SecureCluster : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly ClusterSecurity _security = new();

    public SecureCluster()
    {
        string[] flags = _security.ToolFlags("operator");
        Members = [new("m0", false, flags), new("m1", true, flags), new("m2", false, flags)];
        Endpoints = new Endpoints(Members.Select(static member => new Uri(member.ClientUrl))) { Tls = _security.Root };
    }

    /// <summary>The members. The second one has a separate WAL directory.</summary>
    public ScriptedMember[] Members { get; }

    public Endpoints Endpoints { get; }

    /// <summary>Starts etcd on all members and enables authentication.</summary>
    public async Task StartAsync()
    {
        string[] flags =
        [
            "--initial-cluster", string.Join(',', Members.Select(static member => $"{member.Name}={member.PeerUrl}")),
            .. _security.ServerFlags("127.0.0.1"), "--heartbeat-interval", "50",
        ];
        foreach (ScriptedMember member in Members)
            await member.StartEtcdAsync(flags);
        for (int i = 0; i < Members.Length; i++)
            await StatusAsync(i);
        await ClusterSecurity.EnableAuthenticationAsync(Endpoints.Choose(0), _security.Root);
    }

    /// <summary>Waits until a member responds, and returns its status.</summary>
    public Task<StatusResponse> StatusAsync(int member) =>
        CallAsync<StatusResponse>(member, "Maintenance/Status", new StatusRequest());

    /// <summary>Transfers leadership to a member.</summary>
    public async Task LeadAsync(int member)
    {
        ulong id = (await StatusAsync(member)).Header.MemberId;
        int turn = 0;
        await Deadline.UntilAsync(
            async () =>
            {
                using EtcdClient client = Endpoints.Connect(turn++);
                await client.Grpc.CallAsync<MoveLeaderResponse>(
                    "/etcdserverpb.Maintenance/MoveLeader", new MoveLeaderRequest { TargetID = id });
                return (await StatusAsync(member)).Leader == id;
            },
            s_limit);
    }

    /// <summary>Repeats a call, such as <c>KV/Put</c>, on one member until it succeeds.</summary>
    public async Task<T> CallAsync<T>(int member, string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        GrpcReply<T>? reply = null;
        await Deadline.UntilAsync(
            async () =>
            {
                using EtcdClient client = Endpoints.Connect(member);
                try
                {
                    reply = await client.Grpc.CallAsync<T>($"/etcdserverpb.{method}", request);
                    return reply.Status != GrpcStatus.Unavailable;
                }
                catch (Exception error) when (CallFailure.IsBroken(error))
                {
                    return false;
                }
            },
            s_limit,
            $"{method} on m{member}");
        return reply!.Answer;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (ScriptedMember member in Members)
            await member.DisposeAsync();
        _security.Dispose();
    }
}
