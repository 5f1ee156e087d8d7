using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Platform;

namespace EtcdNet.Host.Tests;

/// <summary>A DNS server on a loopback port, for UDP and TCP. It responds with NXDOMAIN to unknown names.</summary>
internal sealed class MockNameServer : IDisposable
{
    private const int HeaderBytes = 12;
    private const int DatagramBytesMax = 512;

    private readonly Dictionary<string, List<byte[]>> _zone = new(StringComparer.OrdinalIgnoreCase);
    private readonly UdpClient _udp;
    private readonly TcpListener _tcp;

    public MockNameServer()
    {
        (_udp, _tcp) = Bind();
        _ = Task.Run(ServeUdpAsync);
        _ = Task.Run(ServeTcpAsync);
    }

    public IPEndPoint Address => (IPEndPoint)_tcp.LocalEndpoint;

    /// <summary>Sends every query to this server only.</summary>
    public DnsLookup Lookup => new(new DnsResolver(new DnsResolverOptions { Servers = [Address] }), new([]));

    /// <summary>The names that were queried, in order.</summary>
    public ConcurrentQueue<string> Queries { get; } = [];

    /// <summary>Changes each response before it is sent.</summary>
    public Func<byte[], byte[]> Alter { get; set; } = static response => response;

    public void AddService(string name, string target, int port, byte priority = 0) =>
        Add(name, [0, priority, 0, 0, (byte)(port >> 8), (byte)port, .. Encode(target)]);

    public void AddPointer(string name, string target) => Add(name, Encode(target));

    public void Dispose()
    {
        _udp.Dispose();
        _tcp.Dispose();
    }

    private static (UdpClient, TcpListener) Bind()
    {
        while (true)
        {
            var tcp = new TcpListener(IPAddress.Loopback, 0);
            tcp.Start();
            try
            {
                return (new UdpClient((IPEndPoint)tcp.LocalEndpoint), tcp);
            }
            catch (SocketException error) when (error.SocketErrorCode == SocketError.AddressAlreadyInUse)
            {
                tcp.Dispose();
            }
        }
    }

    private static byte[] Encode(string name) =>
    [
        .. name.Split('.', StringSplitOptions.RemoveEmptyEntries)
            .SelectMany(static label => Encoding.ASCII.GetBytes(label).Prepend((byte)label.Length)),
        0,
    ];

    private void Add(string name, byte[] data) => _zone[name] = [.. _zone.GetValueOrDefault(name, []), data];

    private byte[] Respond(byte[] query, int bytesMax)
    {
        var labels = new List<string>();
        int at = HeaderBytes;
        for (; query[at] > 0; at += 1 + query[at])
            labels.Add(Encoding.ASCII.GetString(query, at + 1, query[at]));
        string name = string.Join('.', labels);
        Queries.Enqueue(name);
        List<byte[]> records = _zone.GetValueOrDefault(name, []);
        // Each record points at the name in the question and repeats its type and class; then come TTL and length.
        byte[] prefix = [0xC0, HeaderBytes, .. query[(at + 1)..(at + 5)], 0, 0, 0, 60, 0];
        byte[] answers = [.. records.SelectMany(data => prefix.Append((byte)data.Length).Concat(data))];
        bool fits = at + 5 + answers.Length <= bytesMax;
        return Alter(
        [
            query[0], query[1], (byte)(fits ? 0x81 : 0x83), (byte)(records.Count > 0 ? 0x80 : 0x83),
            0, 1, 0, (byte)(fits ? records.Count : 0), 0, 0, 0, 0,
            .. query[HeaderBytes..(at + 5)], .. fits ? answers : [],
        ]);
    }

    // Both loops end with an exception when the server is disposed.
    private async Task ServeUdpAsync()
    {
        while (true)
        {
            UdpReceiveResult query = await _udp.ReceiveAsync();
            await _udp.SendAsync(Respond(query.Buffer, DatagramBytesMax), query.RemoteEndPoint);
        }
    }

    private async Task ServeTcpAsync()
    {
        while (true)
        {
            using TcpClient client = await _tcp.AcceptTcpClientAsync();
            byte[] length = new byte[2];
            await client.GetStream().ReadExactlyAsync(length);
            byte[] query = new byte[BinaryPrimitives.ReadUInt16BigEndian(length)];
            await client.GetStream().ReadExactlyAsync(query);
            byte[] response = Respond(query, ushort.MaxValue);
            BinaryPrimitives.WriteUInt16BigEndian(length, (ushort)response.Length);
            await client.GetStream().WriteAsync((byte[])[.. length, .. response]);
        }
    }
}
