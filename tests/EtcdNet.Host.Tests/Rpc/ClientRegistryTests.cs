using System.Net;
using EtcdNet.Api.Rpc;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Transport;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Rpc;

public sealed class ClientRegistryTests
{
    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    private readonly ClientRegistry _registry = new(certificatesAreUsers: false, TimeProvider.System);

    [Fact]
    public void A_client_is_listed_until_its_connection_closes()
    {
        var connection = new FakeConnection { OpenedAt = DateTimeOffset.FromUnixTimeMilliseconds(7) };
        ConnectedClient client = _registry.Add(connection, "certificate");
        Assert.Same(client, _registry.Add(connection, ""));
        Assert.Equal("certificate", Assert.Single(_registry.Describe().Clients).User);

        client.SetUser(new string('u', 127) + "\U0001F600");
        client.Count(2);
        _registry.CountTimed(connection, s_second);
        var expected = new ClientSummary
        {
            Id = 1, Address = "127.0.0.1:1", User = new string('u', 127) + "...", ConnectedAt = 7, Requests = 3,
        };
        Assert.Equal(expected, Assert.Single(_registry.Describe().Clients));

        Close(connection);
        Assert.Empty(_registry.Describe().Clients);
        Assert.Equal((1L, 1.0), _registry.Totals);
    }

    [Fact]
    public void A_call_that_races_with_the_close_is_counted_and_leaves_no_entry()
    {
        const int Connections = 500;
        for (int i = 0; i < Connections; i++)
        {
            var connection = new FakeConnection();
            if (i % 10 == 0)
                Close(connection);
            Parallel.Invoke(() => Close(connection), () =>
            {
                _registry.Add(connection, "");
                _registry.CountTimed(connection, s_second);
            });
        }
        Assert.Equal(0, _registry.Describe().Total);
        Assert.Equal(((long)Connections, (double)Connections), _registry.Totals);
    }

    [Fact]
    public void The_description_is_bounded_and_begins_with_the_busiest_client()
    {
        for (int i = 1; i <= 1100; i++)
        {
            ConnectedClient client = _registry.Add(new FakeConnection(), new string('\u20ac', 1000));
            client.Count(i);
            client.Add(new FakeWatches(15));
            client.Add(new FakeWatches(10_000));
            var closed = new FakeWatches(1);
            client.Add(closed);
            client.Remove(closed);
        }

        ClientsResponse response = _registry.Describe();
        Assert.Equal((1100, 1000), (response.Total, response.Clients.Count));
        Assert.Equal((1100L, 101L), (response.Clients[0].Requests, response.Clients[^1].Requests));
        Assert.Equal(20, response.Clients[0].Watches.Count);
        Assert.All(response.Clients, static client => Assert.Equal(10_015, client.WatchCount));
        Assert.InRange(response.CalculateSize(), 1, 4 << 20);
    }

    [Fact]
    public void The_last_hundred_slow_requests_are_kept_without_values_or_passwords()
    {
        for (int i = 0; i < 150; i++)
        {
            var put = new PutRequest
            {
                Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFromUtf8("secret"),
            };
            _registry.AddSlow("/Put", "a:1", put, GrpcStatus.OK, s_second);
        }
        var login = new AuthenticateRequest { Name = "root", Password = "secret" };
        _registry.AddSlow("/Authenticate", "a:1", login, GrpcStatus.InvalidArgument, s_second);
        var range = new RangeRequest { Key = ByteString.CopyFrom(new byte[5000]) };
        _registry.AddSlow("/Range", "a:1", range, GrpcStatus.OK, s_second);

        SlowRequest[] slow = [.. _registry.Describe().SlowRequests];
        Assert.Equal(100, slow.Length);
        Assert.Equal(1024 + "...".Length, slow[0].Request.Length);
        Assert.Equal(("", "InvalidArgument", 1.0), (slow[1].Request, slow[1].Status, slow[1].Seconds));
        Assert.Equal("key:\"k149\" value_size:6", slow[2].Request);
        Assert.Equal("key:\"k52\" value_size:6", slow[^1].Request);
    }

    private void Close(FakeConnection connection)
    {
        connection.MarkClosed();
        _registry.Remove(connection);
    }

    private sealed class FakeConnection() : GrpcConnection(new IPEndPoint(IPAddress.Loopback, 1))
    {
        public void MarkClosed() => IsClosed = true;
    }

    /// <summary>A stream whose watches have keys of the maximum length.</summary>
    private sealed class FakeWatches(int count) : IWatchList
    {
        public int List(ICollection<WatchedRange> ranges, int countMax, int keyBytesMax)
        {
            ByteString key = ByteString.CopyFrom(new byte[keyBytesMax]);
            for (int i = 0; i < Math.Min(count, countMax); i++)
                ranges.Add(new WatchedRange { Key = key, RangeEnd = key });
            return count;
        }
    }
}
