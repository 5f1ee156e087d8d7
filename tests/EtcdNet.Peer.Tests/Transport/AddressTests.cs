using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>Tests how a member finds the address at which a peer responds.</summary>
public sealed class AddressTests
{
    private static readonly IPAddress[] s_addresses =
        [IPAddress.Parse("2001:db8::1"), IPAddress.Parse("2001:db8::2"), IPAddress.Loopback];

    [Fact]
    public async Task The_other_family_follows_a_silent_address_and_the_late_connection_is_closed()
    {
        var time = new ManualTimeProvider();
        var attempts = Channel.CreateUnbounded<(IPAddress Address, TaskCompletionSource<Stream> Result)>();
        Task<Stream> connecting = HostAddresses.ConnectAsync(s_addresses, (address, _) =>
        {
            var result = new TaskCompletionSource<Stream>();
            attempts.Writer.TryWrite((address, result));
            return result.Task;
        }, time, CancellationToken.None);
        var silent = await attempts.Reader.ReadAsync();
        Assert.Equal(0, attempts.Reader.Count);

        time.Advance(HostAddresses.AttemptDelay);
        var second = await attempts.Reader.ReadAsync();
        using MemoryStream winner = new(), late = new();
        second.Result.SetResult(winner);

        Assert.Equal(IPAddress.Loopback, second.Address);
        Assert.Same(winner, await connecting);
        silent.Result.SetResult(late);
        await Deadline.UntilAsync(() => !late.CanRead);
        Assert.True(winner.CanRead);
    }

    [Fact]
    public async Task Failures_cause_no_delay_and_a_refusal_is_reported()
    {
        var error = await Assert.ThrowsAsync<SocketException>(() => HostAddresses.ConnectAsync(
            s_addresses,
            static (address, _) => Task.FromException<Stream>(new SocketException(
                (int)(IPAddress.IsLoopback(address) ? SocketError.ConnectionRefused : SocketError.NetworkUnreachable))),
            new ManualTimeProvider(), CancellationToken.None));
        Assert.Equal(SocketError.ConnectionRefused, error.SocketErrorCode);
    }

    [Fact]
    public async Task Connections_to_the_wrong_member_are_not_kept()
    {
        await using TestPeer own = await TestPeer.StartAsync(1), wrong = await TestPeer.StartAsync(3);
        own.Knows((2, wrong.Url));
        PeerLink link = own.Transport.FindMember(2)!.Link;

        await Deadline.UntilAsync(
            async () =>
            {
                using HttpRequestMessage request = link.Request(HttpMethod.Get, wrong.Url, "/raft/probing");
                using HttpResponseMessage response = await link.Http.SendAsync(request);
                return response.Headers.ConnectionClose == true;
            },
            Deadline.Limit);
    }
}
