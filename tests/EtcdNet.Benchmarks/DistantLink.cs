using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Delays the Ethernet frames between one member and the bridge of its network, without netem. Unlike a proxy, it also
/// delays the connections that the member opens, and lets a dead process refuse connections.
/// </summary>
internal sealed class DistantLink : IAsyncDisposable
{
    private const int PacketLevel = 263, VnetHeader = 15, IgnoreOutgoing = 23;

    private readonly string _name;
    private readonly Socket _near;
    private readonly Socket _far;

    private DistantLink(string name, int near, int far, TimeSpan delay)
    {
        (_name, _near, _far) = (name, Open(near), Open(far));
        Forward(_near, _far, delay);
        Forward(_far, _near, delay);
    }

    /// <summary>Inserts the link between a member and the bridge.</summary>
    public static async Task<DistantLink> InsertAsync(NamespaceNetwork network, int member, TimeSpan roundTrip)
    {
        string far = Regex.Match(await network.RunAsync(member, "ip", "-o", "link"), @"eth0@if(\d+)").Groups[1].Value;
        Match port = Regex.Match(await IpAsync("-o link"), $@"(?m)^{far}: (\w+)@.* master (\w+)");
        string name = $"etd{far}";
        await IpAsync($"link add {name} arp off up type veth peer name {name}b");
        await IpAsync($"link set {name}b master {port.Groups[2]} up");
        await IpAsync($"link set {port.Groups[1]} nomaster arp off");
        string near = (await IpAsync($"-o link show {name}")).Split(':')[0];
        return new DistantLink(
            name, int.Parse(near, CultureInfo.InvariantCulture), int.Parse(far, CultureInfo.InvariantCulture),
            roundTrip / 2);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _near.Dispose();
        _far.Dispose();
        await IpAsync($"link del {_name}");
    }

    private static async Task<string> IpAsync(string arguments)
    {
        CommandResult result = await Command.RunAsync("ip", arguments.Split(' '));
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException($"ip {arguments}: {result.Error}");
    }

    private static Socket Open(int device)
    {
        var socket = new Socket(AddressFamily.Packet, SocketType.Raw, 0);
        // The header carries the checksum and segmentation work that a virtual device leaves undone.
        socket.SetRawSocketOption(PacketLevel, VnetHeader, BitConverter.GetBytes(1));
        socket.SetRawSocketOption(PacketLevel, IgnoreOutgoing, BitConverter.GetBytes(1));
        socket.Bind(new Device(device));
        return socket;
    }

    private static void Forward(Socket from, Socket to, TimeSpan delay)
    {
        var frames = new BlockingCollection<(long At, byte[] Data)>();
        Run(() =>
        {
            byte[] buffer = new byte[1 << 17];
            while (from.Receive(buffer) is > 0 and var count)
                frames.Add((Stopwatch.GetTimestamp(), buffer[..count]));
        });
        Run(() =>
        {
            foreach ((long at, byte[] data) in frames.GetConsumingEnumerable())
            {
                if ((delay - Stopwatch.GetElapsedTime(at)).TotalMilliseconds is > 0 and var left)
                    SimulatedDelay.Pass(TimeSpan.FromMilliseconds(Math.Ceiling(left)));
                to.Send(data);
            }
        });
    }

    private static void Run(Action loop) =>
        Task.Factory.StartNew(loop, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>A <c>sockaddr_ll</c> for all protocols of a device.</summary>
    private sealed class Device(int index) : EndPoint
    {
        public override AddressFamily AddressFamily => AddressFamily.Packet;

        public override SocketAddress Serialize()
        {
            var address = new SocketAddress(AddressFamily.Packet, 20) { [3] = 3 };
            BitConverter.TryWriteBytes(address.Buffer.Span[4..], index);
            return address;
        }
    }
}
