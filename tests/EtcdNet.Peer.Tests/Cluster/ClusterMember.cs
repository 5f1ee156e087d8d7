using System.Net;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Options;
using EtcdNet.Core.Wiring;
using EtcdNet.Peer.Endpoints;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Peer.Tests.Cluster;

/// <summary>An in-process member with a store, WAL, consensus, transport and peer port, but no client API.</summary>
internal sealed class ClusterMember(int port, IReadOnlyList<int> cluster) : IAsyncDisposable
{
    private readonly TempDirectory _files = new();
    private WebApplication? _web;
    private PeerTransport? _transport;
    private RunningMember? _member;
    private volatile Exception? _fatal;

    public ulong Id => _member!.Status.Current.MemberId;

    public ulong Leader => _member?.Status.Current.Leader ?? 0;

    public bool IsRunning => _member is not null;

    public ulong AppliedIndex => _member!.Status.Current.AppliedIndex;

    public string PeerUrl => Url(port);

    public MemberServices Services => _member!.Services;

    public PeerClient Client => new(_transport!);

    public LogLines Log { get; } = new();

    /// <summary>Makes this leader believe that another member has all applied entries.</summary>
    public void Acknowledge(ulong from) => _member!.Receiver.Receive(from, new Message
    {
        Type = MessageType.AppResp, From = from, To = Id, Term = _member.Status.Current.Term, Index = AppliedIndex,
    });

    private static string Url(int port) => $"http://127.0.0.1:{port}";

    public async Task StartAsync()
    {
        _member = RunningMember.Open(
            new MemberOptions
            {
                Name = $"m{port}", DataDirectory = _files.At("data"), PeerUrls = [Url(port)], ClientUrls = ["http://127.0.0.1:1"],
                InitialCluster = [.. cluster.Select(p => (IReadOnlyList<string>)[Url(p)])],
                Store = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 24 },
                BcryptCost = 4, StrictReconfigurationCheck = false,
            },
            e => _fatal = e, TimeProvider.System, Log.NewLogger());
        var status = _member.Status.Current;
        _transport = new PeerTransport(
            new PeerTransportOptions { MemberId = status.MemberId, ClusterId = status.ClusterId, AdvertisedUrls = [Url(port)] },
            _member.Receiver, new Prometheus.CollectorRegistry(), Log.NewLogger());
        var endpoints = new PeerEndpoints(_member.Machine.Members, status.ClusterId, () => """{"etcdserver":"3.6.14","etcdnet":"test"}""", TimeProvider.System, _transport);

        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(k => k.Listen(IPAddress.Loopback, port, l => l.Protocols = HttpProtocols.Http1));
        _web = builder.Build();
        _web.Run(endpoints.HandleAsync);
        await _web.StartAsync();
        _member.Connect(_transport, Client);
        using var limit = new CancellationTokenSource(Deadline.Limit);
        await _member.StartAsync(limit.Token);
    }

    /// <summary>
    /// Tries a put once. Returns false if the member rejects it (for example without a leader) or it times out, as when
    /// it was forwarded to a dead leader.
    /// </summary>
    public async Task<bool> TryPutAsync(string key, string value, TimeSpan limit)
    {
        Assert.Null(_fatal);
        var request = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };
        try
        {
            await _member!.Services.Kv.PutAsync(request, new CallContext()).AsTask().WaitAsync(limit);
            return true;
        }
        catch (Exception e) when (e is EtcdException or TimeoutException)
        {
            return false;
        }
    }

    /// <summary>A linearizable read; null when the member could not do it.</summary>
    public async Task<string?> TryGetAsync(string key)
    {
        Assert.Null(_fatal);
        using var limit = new CancellationTokenSource(Deadline.Limit);
        try
        {
            var answer = await _member!.Services.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8(key) }, new CallContext { Cancellation = limit.Token });
            return answer.Kvs.Count == 0 ? "" : answer.Kvs[0].Value.ToStringUtf8();
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    /// <summary>Closes port and connections first, as the kernel does when a process dies, and then stops the rest.</summary>
    public async Task StopAsync()
    {
        if (_web is not null)
        {
            using var now = new CancellationTokenSource(TimeSpan.Zero);
            var transport = _transport!.DisposeAsync().AsTask();
            await _web.StopAsync(now.Token);
            await transport;
            await _web.DisposeAsync();
        }

        if (_member is not null)
            await _member.DisposeAsync();
        (_web, _transport, _member) = (null, null, null);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _files.Dispose();
    }
}
