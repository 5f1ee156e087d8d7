using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Finds unused loopback TCP ports below the ephemeral range, so that outgoing connections cannot take a server's port
/// while it restarts.
/// </summary>
public static class FreePorts
{
    private const int First = 12_000;
    private const int Count = 20_000;
    private static int _next = Random.Shared.Next(Count);

    /// <summary>
    /// Returns <paramref name="count"/> distinct ports. Each process starts at a random port and cycles through the
    /// entire range before it reuses one.
    /// </summary>
    public static int[] Take(int count)
    {
        var ports = new List<int>();
        for (var tried = 0; ports.Count < count; tried++)
        {
            if (tried == Count)
                throw new InvalidOperationException($"no {count} free ports between {First} and {First + Count}");
            var port = First + ((Interlocked.Increment(ref _next) & int.MaxValue) % Count);
            if (IsFree(port))
                ports.Add(port);
        }

        return [.. ports];
    }

    /// <summary>Finds consecutive free ports and returns the first.</summary>
    public static int TakeRow(int count)
    {
        while (true)
        {
            int[] ports = Take(count);
            if (ports[^1] - ports[0] == count - 1)
                return ports[0];
        }
    }

    private static bool IsFree(int port)
    {
        // Bind without listening. A process that another test is forking briefly inherits the socket, and a listening
        // socket would keep the port in use.
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
