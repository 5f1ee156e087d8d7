using System.Net;
using System.Net.Sockets;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Endpoints;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing.Processes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Member 1 sends its state only after member 2 has confirmed the request at a registered peer URL.</summary>
public sealed class StateConfirmationTests : IAsyncLifetime
{
    private static readonly string s_nonce = new('a', PendingRequests.NonceLength);
    private readonly TempDirectory _files = new();
    private readonly Donor _state = new();
    private readonly List<WebApplication> _servers = [];
    private readonly HttpClient _http = new();
    private TestPeer _donor = null!;

    public async ValueTask InitializeAsync() => _donor = await TestPeer.StartAsync(1, receiver: _state);

    public async ValueTask DisposeAsync()
    {
        await _donor.DisposeAsync();
        foreach (WebApplication server in _servers)
            await server.DisposeAsync();
        _http.Dispose();
        _files.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_starting_member_gets_the_state_if_one_of_its_URLs_works(bool unix)
    {
        using var silent = new FakeMember();
        string url = unix ? $"unix://{_files.At("peer:1")}" : NewUrl();
        Register(NewUrl(), silent.Url.ToString(), url);
        using StateDownload download = await ListenAsync(url);
        Assert.Equal("state", await FetchAsync(download, 1, _donor.Url));
        // Another member may have taken over the URL since the last checkpoint.
        Assert.Equal("state", await FetchAsync(download, 9, _donor.Url));
    }

    [Theory]
    [InlineData(false, "upgrade that member")]
    [InlineData(true, "did not send this request")]
    public async Task A_request_in_the_name_of_a_running_member_is_rejected(bool hasNonce, string reason)
    {
        await using var member = await TestPeer.StartAsync(2);
        _donor.Knows(member);
        using HttpResponseMessage response = await RequestAsync(hasNonce ? s_nonce : null);
        Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
        Assert.Contains(reason, await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.Equal(0, _state.Captures);
    }

    [Fact]
    public async Task A_member_without_a_state_can_be_asked_again()
    {
        string url = NewUrl();
        Register(url);
        _state.IsEmpty = true;
        using StateDownload download = await ListenAsync(url);
        IOException error = await Assert.ThrowsAsync<IOException>(() => FetchAsync(download, 1, _donor.Url));
        Assert.EndsWith("this member has no state yet", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_snapshot_is_not_sent_to_a_URL_that_a_caller_supplied()
    {
        await using var leader = await TestPeer.StartAsync(3);
        using var supplied = new FakeMember();
        leader.Transport.AddRemote(2, supplied.Url.ToString());
        leader.Transport.SendSnapshot(new Message { Type = MessageType.Snap, From = 3, To = 2 }, new State());
        Assert.Equal((2ul, false), Assert.Single(leader.Receiver.SnapshotReports));
    }

    [Fact]
    public async Task A_URL_in_the_request_is_not_dialed()
    {
        using var supplied = new TcpListener(IPAddress.Loopback, 0);
        supplied.Start();
        Register(NewUrl());
        using HttpResponseMessage response = await RequestAsync(s_nonce, $"http://{supplied.LocalEndpoint}");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
        Assert.False(supplied.Pending());
        Assert.Equal(0, _state.Captures);
    }

    [Fact]
    public async Task A_server_that_echoes_every_request_confirms_nothing()
    {
        string url = NewUrl();
        await ServeAsync(url, static context =>
            context.Response.WriteAsync($"{context.Request.Headers[PeerHeaders.RequestDigest]}\n"));
        Register(url);
        using HttpResponseMessage response = await RequestAsync(s_nonce);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
        Assert.Equal(0, _state.Captures);
    }

    [Fact]
    public async Task A_request_that_was_sent_to_another_member_is_not_confirmed()
    {
        using var former = new FakeMember();
        string url = NewUrl();
        Register(url);
        using StateDownload download = await ListenAsync(url);
        Task<string> fetching = FetchAsync(download, 3, former.Url);
        using (RawHttp received = await former.AcceptAsync())
        {
            using HttpResponseMessage response = await RequestAsync(received.Headers[PeerHeaders.Nonce]);
            Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
            await received.WriteAsync("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n");
            await Assert.ThrowsAsync<StateRefusedException>(() => fetching);
        }
        Assert.Equal(0, _state.Captures);
    }

    [Fact]
    public void A_nonce_is_valid_for_one_path_and_user_while_the_request_is_in_flight()
    {
        var pending = new PendingRequests();
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_donor.Url, "/members/promote/5"));
        IDisposable registration = pending.Register(request, 1, "alice");
        string nonce = request.Headers.GetValues(PeerHeaders.Nonce).Single();
        Assert.Equal(nonce, Confirm("/members/promote/5", "alice"));
        Assert.Null(Confirm("/members/promote/5", "root"));
        Assert.Null(Confirm("/members/promote/6", "alice"));
        registration.Dispose();
        Assert.Null(Confirm("/members/promote/5", "alice"));

        string? Confirm(string path, string user) => pending.Confirm(PendingRequests.Digest(nonce, path, user), 1, []);
    }

    [Fact]
    public async Task Callbacks_to_one_member_are_limited()
    {
        var release = new TaskCompletionSource();
        int callbacks = 0;
        string url = NewUrl();
        await ServeAsync(url, async context =>
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            if (context.Request.Path.Value != PendingRequests.Path)
                return;
            Interlocked.Increment(ref callbacks);
            await release.Task;
        });
        Register(url);
        var verifier = new SenderVerifier(_donor.Transport);
        using var abandoned = new CancellationTokenSource();
        Task[] running = [.. Enumerable.Range(0, SenderVerifier.ConcurrencyMax).Select(_ => VerifyAsync(default))];
        Task<VerificationFailure?> waiting = VerifyAsync(abandoned.Token);
        await Deadline.UntilAsync(() => Volatile.Read(ref callbacks) >= SenderVerifier.ConcurrencyMax);
        await abandoned.CancelAsync();
        // A canceled wait can still take a slot that is freed at the same moment.
        VerificationFailure? failure = await waiting;
        release.SetResult();
        Assert.StartsWith("too many requests", failure!.Reason, StringComparison.Ordinal);
        await Task.WhenAll(running);
        Assert.Equal(SenderVerifier.ConcurrencyMax, callbacks);

        Task<VerificationFailure?> VerifyAsync(CancellationToken aborted)
        {
            var context = new DefaultHttpContext { RequestAborted = aborted };
            context.Request.Path = StateEndpoint.Path;
            context.Request.Headers[PeerHeaders.From] = "2";
            context.Request.Headers[PeerHeaders.Nonce] = s_nonce;
            return verifier.VerifyAsync(context);
        }
    }

    private static string NewUrl() => $"http://127.0.0.1:{FreePorts.Take(1)[0]}";

    private static Task<string> FetchAsync(StateDownload download, ulong peer, Uri url) => Task.Run(() =>
    {
        using var reader = new StreamReader(download.Open(2, TestPeer.ClusterId, peer, url.ToString()));
        return reader.ReadToEnd();
    });

    private void Register(params string[] urls) =>
        _donor.Transport.MembersChanged([_donor.Member, new Member { Id = 2, PeerUrls = urls }], []);

    private async Task<StateDownload> ListenAsync(string url)
    {
        var download = new StateDownload(
            null, null, handler => ServeAsync(url, handler), new(TimeSpan.FromSeconds(1), TimeProvider.System),
            CancellationToken.None);
        await Task.Run(() => download.Listen(2));
        return download;
    }

    private Task ServeAsync(string url, RequestDelegate handler)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(url.StartsWith("unix", StringComparison.Ordinal)
            ? new UnixDomainSocketEndPoint(url["unix://".Length..])
            : new IPEndPoint(IPAddress.Loopback, new Uri(url).Port)));
        WebApplication server = builder.Build();
        _servers.Add(server);
        server.Run(handler);
        return server.StartAsync();
    }

    private async Task<HttpResponseMessage> RequestAsync(string? nonce, string? peerUrls = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(_donor.Url, StateEndpoint.Path));
        request.Headers.Add(PeerHeaders.ClusterId, PeerHeaders.Hex(TestPeer.ClusterId));
        request.Headers.Add(PeerHeaders.From, "2");
        if (nonce is not null)
            request.Headers.Add(PeerHeaders.Nonce, nonce);
        if (peerUrls is not null)
            request.Headers.Add(PeerHeaders.PeerUrls, peerUrls);
        return await _http.SendAsync(request);
    }

    private sealed class Donor : SilentReceiver
    {
        public int Captures { get; private set; }

        public bool IsEmpty { get; set; }

        public override ValueTask<IOutgoingSnapshot?> CaptureAsync(CancellationToken cancellation)
        {
            Captures++;
            return new(IsEmpty ? null : new State());
        }
    }

    private sealed class State : IOutgoingSnapshot
    {
        public SnapshotMetadata Metadata { get; } = SnapshotMetadata.Empty;

        public void WriteTo(Stream stream) => stream.Write("state"u8);

        public EtcdSnapshot ToEtcd(CancellationToken cancellation) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
