using System.Net;
using EtcdNet.Grpc;
using EtcdNet.Hosting.Inspection;
using EtcdNet.Hosting.Rpc;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Consensus.Stalls;
using EtcdNet.Server.Metrics;
using EtcdNet.Server.Options;
using EtcdNet.Server.Serving;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Serilog.Core;
using GrpcMethod = EtcdNet.Grpc.GrpcMethod;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Host.Tests.Rpc;

/// <summary>Calls every RPC in every serving state, and compares the outcome with the lists below.</summary>
public sealed class ServingTableTests
{
    private const string NotExecuted = "there is no connection available";
    private const string Always = "Status Check List Health/Watch Session ";
    private const string Member = "Overview Activity Clients Backups Snapshot ";
    private const string NewMember = Always + "MemberList Alarm Authenticate AuthStatus ServerReflectionInfo ";
    private const string Inspection = Member + "Hash HashKV MoveLeader ";
    private const string Streams = "RangeStream Watch LeaseKeepAlive Observe ServerReflectionInfo ";
    private const string Local = Always + Inspection + Streams + "MemberList Defragment SerializableRange ";
    private const string Repeatable =
        "Range SerializableRange LeaseGrant LeaseRevoke LeaseTimeToLive LeaseLeases MemberList Alarm ";

    private static readonly Marshaller<byte[]> s_bytes = new(static bytes => bytes, static bytes => bytes);

    /// <summary>The RPCs that each state admits, and the error for all others.</summary>
    private static readonly Dictionary<ServingState, (string Admitted, EtcdError Error)> s_rules = new()
    {
        [ServingState.Diverged] = (NewMember + Inspection, Divergence.Error),
        [ServingState.KeptOut] = (NewMember, MemberServing.KeptOutError),
        [ServingState.Joining] = (NewMember, EtcdError.Timeout),
        [ServingState.Learner] = (Always + Member + "SerializableRange", EtcdError.NotSupportedForLearner),
        [ServingState.Redirecting] = (Local, MemberProgress.Error),
    };

    [Theory]
    [InlineData(ServingState.None, true)]
    [InlineData(ServingState.Leaderless | ServingState.Impaired, true)]
    [InlineData(ServingState.Diverged, true)]
    [InlineData(ServingState.Diverged, false)]
    [InlineData(ServingState.KeptOut, true)]
    [InlineData(ServingState.KeptOut, false)]
    [InlineData(ServingState.Joining, false)]
    [InlineData(ServingState.Learner, true)]
    [InlineData(ServingState.Redirecting, true)]
    [InlineData(ServingState.Redirecting, false)]
    [InlineData(ServingState.Redirecting | ServingState.Leaderless, true, true)]
    public async Task Each_state_admits_only_its_RPCs(ServingState state, bool isGoClient, bool isEarly = false)
    {
        using var directory = new TempDirectory();
        // The member is not started, so that no call has an effect. An admitted call fails or waits for its deadline.
        await using RunningMember member = Open(directory);
        var metrics = new ServerMetrics(new Prometheus.CollectorRegistry().Factory());
        var gate = new CallGate(metrics, member, new InstantDelays())
        {
            State = () => state, RequestTimeout = TimeSpan.FromSeconds(7), RedirectsEarly = isEarly,
        };
        IReadOnlyList<GrpcMethod> methods =
        [
            .. new RpcTable(gate, member.Memory).Build(member.Services),
            .. InspectionMethods.Of(gate, member, new(static () => throw new InvalidOperationException("admitted"))),
        ];
        methods = [.. methods, .. ReflectionMethods.Of(gate, methods)];
        await using var host = new GrpcHost(
            TestTransport.Options with { TranslateError = ErrorTranslation.Translate },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], methods);
        await host.StartAsync();
        using var channel = GrpcChannel.ForAddress($"http://{host.BoundEndPoints[0]}");
        (string Name, GrpcMethod Method, byte[] Request)[] calls =
        [
            .. methods.Select(static method =>
                (method.Path == "/grpc.health.v1.Health/Watch" ? "Health/Watch" : method.Name, method, (byte[])[])),
            ("SerializableRange", methods[0], new RangeRequest { Serializable = true }.ToByteArray()),
        ];

        Metadata headers = isGoClient ? new() { { "client-api-version", "3.5" } } : [];
        if (isEarly)
            headers.Add("hasleader", "true");

        string[] outcomes = await Task.WhenAll(calls.Select(async call =>
            $"{call.Name}: {await CallAsync(channel, call.Method, call.Request, headers, Expected(call))}"));

        Assert.Equal(calls.Select(call => $"{call.Name}: {Expected(call)}"), outcomes);

        string? Expected((string Name, GrpcMethod Method, byte[] Request) call)
        {
            bool isUnary = call.Method.Kind == MethodType.Unary;
            if (isEarly && call.Name == "Watch")
                return MemberProgress.Error.Message;
            if (!s_rules.TryGetValue(state & ~ServingState.Leaderless, out (string Admitted, EtcdError Error) rule)
                || rule.Admitted.Split(' ').Contains(call.Name) || (state == ServingState.Redirecting && !isGoClient))
                return null;
            // A long-lived stream waits for a joining member without a limit.
            if (state == ServingState.Joining && call.Method.IsLongLived)
                return "waits";
            return isGoClient && isUnary && state != ServingState.Learner && !Repeatable.Split(' ').Contains(call.Name)
                ? NotExecuted
                : rule.Error.Message;
        }
    }

    /// <summary>Returns the error of the gate, or null if the call reached its service.</summary>
    private static async Task<string?> CallAsync(
        GrpcChannel channel, GrpcMethod method, byte[] request, Metadata headers, string? expected)
    {
        // Only a call that should be rejected gets a long deadline.
        DateTime deadline = DateTime.UtcNow.AddSeconds(expected is null or "waits" ? 2 : 60);
        using AsyncServerStreamingCall<byte[]> call = channel.CreateCallInvoker().AsyncServerStreamingCall(
            new Method<byte[], byte[]>(MethodType.ServerStreaming, method.Service, method.Name, s_bytes, s_bytes),
            host: null, new CallOptions(headers, deadline), request);
        try
        {
            await call.ResponseStream.MoveNext(CancellationToken.None);
            return null;
        }
        catch (RpcException error)
        {
            string message = error.Status.Detail;
            if (error.StatusCode == StatusCode.DeadlineExceeded && expected == "waits")
                return expected;
            return message == NotExecuted || s_rules.Values.Any(rule => rule.Error.Message == message) ? message : null;
        }
    }

    private static RunningMember Open(TempDirectory directory) => RunningMember.Open(
        new MemberOptions
        {
            Name = "m",
            DataDirectory = directory.At("data"),
            PeerUrls = [$"http://127.0.0.1:{FreePorts.Take(1)[0]}"],
            ClientUrls = [],
            UnsafeNoSync = true,
            LogSegmentBytes = 512 << 10,
            Store = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 },
        },
        static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);

    /// <summary>A clock whose timers fire after a millisecond.</summary>
    private sealed class InstantDelays : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, TimeSpan.FromMilliseconds(1), period);
    }
}
