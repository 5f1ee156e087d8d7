using System.Net.Sockets;
using System.Text;

namespace EtcdNet.Platform;

/// <summary>Reports the service state to systemd. Units of Type=notify wait for READY=1.</summary>
public static class SystemdNotifier
{
    /// <summary>The service is ready.</summary>
    public const string Ready = "READY=1";

    /// <summary>Extends the startup timeout by 90 seconds, which is systemd's default timeout.</summary>
    public const string StillStarting = "EXTEND_TIMEOUT_USEC=90000000";

    /// <summary>The text that <c>systemctl status</c> shows while a restarted member waits for its cluster.</summary>
    public const string Rejoining = "STATUS=Waiting to find a leader and catch up with the cluster";

    /// <summary>Clears the text that <c>systemctl status</c> shows.</summary>
    public const string NoStatus = "STATUS=";

    /// <summary>The service is going down.</summary>
    public const string Stopping = "STOPPING=1";

    /// <summary>Sends <paramref name="state"/> to the socket in NOTIFY_SOCKET, if that is set.</summary>
    /// <returns>Whether it was sent. Callers can ignore a failure.</returns>
    public static bool Notify(string state) => Notify(state, Environment.GetEnvironmentVariable("NOTIFY_SOCKET"));

    /// <summary>Sends a state to the given socket. A leading <c>@</c> denotes an abstract socket.</summary>
    public static bool Notify(string state, string? address)
    {
        if (string.IsNullOrEmpty(address)) return false;
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            var path = address[0] == '@' ? "\0" + address[1..] : address;
            socket.SendTo(Encoding.UTF8.GetBytes(state), new UnixDomainSocketEndPoint(path));
            return true;
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return false;
        }
    }
}
