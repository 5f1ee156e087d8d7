using System.Net;
using EtcdNet.Api;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Api.Monitoring;
using EtcdNet.Api.Rpc;
using EtcdNet.Api.V2;
using EtcdNet.Api.WebConsole;
using EtcdNet.Core;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Options;
using EtcdNet.Core.Serving;
using EtcdNet.Hosting.Inspection;
using EtcdNet.Observability;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing.Processes;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Http;
using Serilog.Core;
using Serilog.Events;
using GrpcMethod = EtcdNet.Transport.GrpcMethod;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Host.Tests.Rpc;

/// <summary>Calls every RPC and route in every serving state, and compares the outcome with these lists.</summary>
public sealed class ServingTableTests
{
    private const string NotExecuted = "there is no connection available";
    private const string Always = "Status Check List Health/Watch Session ";
    private const string Member = "Overview Activity Clients Backups Settings Snapshot ";
    private const string NewMember = Always + "MemberList Alarm Authenticate AuthStatus ServerReflectionInfo ";
    private const string Inspection = Member + "Hash HashKV MoveLeader ";
    private const string Streams = "RangeStream Watch LeaseKeepAlive Observe ServerReflectionInfo ";
    private const string Local = Always + Inspection + Streams + "MemberList Defragment SerializableRange ";
    private const string Repeatable =
        "Range SerializableRange LeaseGrant LeaseRevoke LeaseTimeToLive LeaseLeases MemberList Alarm ";
    private const string Ready = "/health /readyz ";
    private const string Data = "/health?serializable=true ";
    private const string V2 = "/v2/keys /v2/members /v2/machines /v2/stats/self /v2/stats/store /v2/auth/enable ";
    private const string OtherRoutes =
        Ready + Data + V2 + "/livez /metrics /version /debug/vars /console/ " + LogLevelEndpoint.Path;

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
    [InlineData(ServingState.None, false)]
    [InlineData(ServingState.Leaderless | ServingState.Impaired, true)]
    [InlineData(ServingState.Leaderless | ServingState.Impaired, false)]
    [InlineData(ServingState.Diverged, true)]
    [InlineData(ServingState.Diverged, false)]
    [InlineData(ServingState.KeptOut, true)]
    [InlineData(ServingState.KeptOut, false)]
    [InlineData(ServingState.Joining, false)]
    [InlineData(ServingState.Learner, true)]
    [InlineData(ServingState.Learner, false)]
    [InlineData(ServingState.Redirecting, true)]
    [InlineData(ServingState.Redirecting, false)]
    [InlineData(ServingState.Redirecting | ServingState.Leaderless, true, true)]
    [InlineData(ServingState.Leaderless, true, true)]
    public async Task Each_state_admits_only_its_RPCs(ServingState state, bool isGoClient, bool isEarly = false)
    {
        using var directory = new TempDirectory();
        // The member is not started, so that no call has an effect. An admitted call fails or waits for its deadline.
        await using RunningMember member = Open(directory);
        var metrics = new ServerMetrics(new Prometheus.CollectorRegistry().Factory());
        member.Serving.SimulatedState = state;
        var gate = new CallGate(metrics, member, new InstantDelays())
        {
            RequestTimeout = TimeSpan.FromSeconds(7), Options = new() { RedirectsEarly = isEarly }, Limits = null,
        };
        IReadOnlyList<GrpcMethod> etcd = new RpcTable(gate, member.Memory).Build(member.Services);
        IReadOnlyList<GrpcMethod> methods =
        [
            .. etcd,
            .. InspectionMethods.Of(gate, member, new(static () => throw new InvalidOperationException("admitted"))),
        ];
        methods = [.. methods, .. ReflectionMethods.Of(gate, methods)];
        HttpEndpoints endpoints = EndpointsOf(member, methods);
        endpoints.Add(new JsonGateway(etcd, new(), Logger.None));
        await using GrpcHost host = HostOf(methods, endpoints.HandleClientAsync);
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
        using HttpClient http = ClientOf(host);
        var routes = isGoClient ? [] : JsonGateway.RoutesOf(etcd).Concat(ConsoleRoutes.For(methods));
        await Task.WhenAll(routes.Select(async route =>
        {
            string? expected = Expected((route.Value.Name, route.Value, []));
            Assert.Equal($"{route.Key}: {expected}", $"{route.Key}: {await PostAsync(http, route.Key, expected)}");
        }));

        string? Expected((string Name, GrpcMethod Method, byte[] Request) call)
        {
            bool isUnary = call.Method.Kind == MethodType.Unary;
            if (isEarly && call.Name is "Watch" or "LeaseKeepAlive")
                return MemberProgress.Error.Message;
            if (isEarly && call.Name == "Authenticate")
                return NotExecuted;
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

    [Fact]
    public async Task Every_RPC_has_a_gateway_path_except_those_without_one_in_etcd()
    {
        using var directory = new TempDirectory();
        await using RunningMember member = Open(directory);
        var metrics = new ServerMetrics(new Prometheus.CollectorRegistry().Factory());
        var gate = new CallGate(metrics, member, new InstantDelays())
        {
            RequestTimeout = TimeSpan.FromSeconds(7), Options = new(), Limits = null,
        };

        IReadOnlyList<GrpcMethod> methods = new RpcTable(gate, member.Memory).Build(member.Services);

        Assert.Equal(
            [
                "/etcdserverpb.KV/RangeStream", "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/List",
                "/grpc.health.v1.Health/Watch",
            ],
            methods.Where(static method => method.HttpPaths.Count == 0).Select(static method => method.Path));
    }

    [Theory]
    [InlineData(ServingState.None, "")]
    [InlineData(ServingState.Impaired, Ready)]
    [InlineData(ServingState.Impaired | ServingState.Leaderless, Ready)]
    [InlineData(ServingState.Impaired | ServingState.Redirecting, Ready)]
    [InlineData(ServingState.Learner, "/readyz")]
    [InlineData(ServingState.Diverged, Ready + Data + V2)]
    [InlineData(ServingState.KeptOut, Ready + Data + V2)]
    [InlineData(ServingState.Joining, Ready + V2 + LogLevelEndpoint.Path)]
    public async Task Each_state_fails_only_its_other_routes(ServingState state, string failing)
    {
        using var directory = new TempDirectory();
        await using RunningMember member = Open(directory);
        using var log = ServerLog.ToWriter(TextWriter.Null, LogEventLevel.Error);
        var v2 = new V2Endpoints(
            Starter.Run("--enable-v2").Options, member, limiter: null,
            new V2HttpMetrics(new Prometheus.CollectorRegistry().Factory()), TimeProvider.System, log.Limits,
            log.Logger, CancellationToken.None);
        // A member that has not started is really joining.
        if (state != ServingState.Joining)
        {
            await member.StartAsync(CancellationToken.None);
            await member.History.Current.WaitAsync(TimeSpan.FromMinutes(1));
            v2.MarkReady();
            member.Serving.SimulatedState = state;
        }
        HttpEndpoints endpoints = EndpointsOf(member, []);
        endpoints.Add(v2);
        endpoints.Add(new DebugVars(() => member.Status.Current, []));
        endpoints.Add(new LogLevelEndpoint(log.Level, member.Administration, log.Logger));
        await using GrpcHost host = HostOf([], endpoints.HandleClientAsync);
        await host.StartAsync();
        using HttpClient http = ClientOf(host);

        List<string> failed = [];
        foreach (string path in OtherRoutes.Split(' '))
        {
            using HttpResponseMessage response = await (path == LogLevelEndpoint.Path
                ? http.PutAsync(path, new StringContent("""{"Level":"ERROR"}"""))
                : http.GetAsync(path));
            if (!response.IsSuccessStatusCode)
                failed.Add(path);
        }

        Assert.Equal(failing.TrimEnd(), string.Join(' ', failed));
    }

    [Theory]
    [InlineData(true, ServingState.None, 0)]
    [InlineData(true, ServingState.Leaderless, 1)]
    [InlineData(false, ServingState.None, 0)]
    [InlineData(false, ServingState.Leaderless, 0)]
    public async Task Only_early_redirection_moves_a_keep_alive_stream_and_delays_it_without_a_leader(
        bool isEarly, ServingState state, int delays)
    {
        using var directory = new TempDirectory();
        await using RunningMember member = Open(directory);
        member.Serving.SimulatedState = state;
        var metrics = new ServerMetrics(new Prometheus.CollectorRegistry().Factory());
        var clock = new InstantDelays();
        var gate = new CallGate(metrics, member, clock)
        {
            RequestTimeout = TimeSpan.FromSeconds(7), Options = new() { RedirectsEarly = isEarly }, Limits = null,
        };
        CancellationToken? redirected = null;
        GrpcMethod method = GrpcMethod.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveRequest.Parser,
            async (_, call) => redirected = (await gate.EnterStreamAsync(call, RpcTraits.Reopened)).Redirected);
        await using GrpcHost host = HostOf([method], static _ => Task.CompletedTask);
        await host.StartAsync();
        using var channel = GrpcChannel.ForAddress($"http://{host.BoundEndPoints[0]}");
        Metadata headers = new() { { "client-api-version", "3.5" }, { "hasleader", "true" } };

        await CallAsync(channel, method, [], headers, expected: "ends");

        Assert.Equal(delays, clock.Timers);
        Assert.Equal(isEarly ? member.Progress.Impaired : CancellationToken.None, redirected);
    }

    private static HttpEndpoints EndpointsOf(RunningMember member, IReadOnlyList<GrpcMethod> methods)
    {
        var registry = new Prometheus.CollectorRegistry();
        HashSet<string> any = ["*"];
        var endpoints = new HttpEndpoints(
            new AccessControl(any, any), registry, new ServerMetrics(registry.Factory()), new HealthProbe(member),
            () => ClusterVersions.Of(member.Machine.Members.ClusterVersion), Logger.None);
        endpoints.Add(new ConsoleEndpoint(methods, new(), Logger.None));
        return endpoints;
    }

    private static GrpcHost HostOf(IReadOnlyList<GrpcMethod> methods, RequestDelegate http) => new(
        new GrpcServerOptions { TranslateError = ErrorTranslation.Translate, ShutdownGrace = TimeSpan.Zero },
        [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], methods, http);

    private static HttpClient ClientOf(GrpcHost host) => new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri($"http://{host.BoundEndPoints[0]}"),
        DefaultRequestHeaders = { { ConsoleEndpoint.RequiredHeader, "1" } },
    };

    /// <summary>Like <see cref="CallAsync"/>, for a route of the JSON gateway or the console.</summary>
    private static async Task<string?> PostAsync(HttpClient http, string path, string? expected)
    {
        // The client ends the wait, because some reads notice their deadline only when the Raft loop runs.
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(expected is null or "waits" ? 2 : 60));
        try
        {
            using HttpResponseMessage response = await http.PostAsync(path, new StringContent("{}"), deadline.Token);
            string body = await response.Content.ReadAsStringAsync();
            return s_rules.Values.Select(static rule => rule.Error.Message)
                .FirstOrDefault(message => body.Contains($"\"{message}\"", StringComparison.Ordinal));
        }
        catch (OperationCanceledException) when (expected is null or "waits")
        {
            return expected;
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
        private int _timers;

        public int Timers => Volatile.Read(ref _timers);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Interlocked.Increment(ref _timers);
            return base.CreateTimer(callback, state, TimeSpan.FromMilliseconds(1), period);
        }
    }
}
