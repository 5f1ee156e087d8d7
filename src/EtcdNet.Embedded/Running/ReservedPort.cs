using System.Net;
using System.Net.Sockets;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Embedded.Running;

/// <summary>
/// Reserves a free port for a member, also while the member is not running. The socket is bound but never listens, so
/// the system does not assign the port again and clients cannot connect.
/// </summary>
/// <remarks>
/// Linux lets the member bind the port a second time. On other systems the reservation is lifted while the member runs.
/// </remarks>
internal sealed class ReservedPort : IDisposable
{
    private readonly bool _isShareable = LinuxCalls.AreEnabled;
    private readonly Lock _gate = new();
    private readonly IPEndPoint _address;
    private Socket? _socket;
    private bool _isDisposed;

    /// <exception cref="SocketException">The address is not local, or the port is not free.</exception>
    public ReservedPort(IPAddress address, int port)
    {
        _socket = Bind(new IPEndPoint(address, port));
        _address = (IPEndPoint)_socket.LocalEndPoint!;
    }

    /// <summary>The port number.</summary>
    public int Number => _address.Port;

    /// <summary>
    /// Lets the member bind the port, by closing the reserving socket on systems where both cannot bind it.
    /// </summary>
    public void Lend()
    {
        if (!_isShareable)
            Close();
    }

    /// <summary>Reserves the port again after the member has stopped.</summary>
    public void Reclaim()
    {
        try
        {
            lock (_gate)
                _socket ??= _isDisposed ? null : Bind(_address);
        }
        catch (SocketException)
        {
            // The port could not be reserved again. If it is still in use when the member restarts, the restart reports
            // the error.
        }
    }

    /// <summary>Releases the port.</summary>
    public void Dispose()
    {
        lock (_gate)
            _isDisposed = true;
        Close();
    }

    private static Socket Bind(IPEndPoint address)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(address);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private void Close()
    {
        lock (_gate)
        {
            _socket?.Dispose();
            _socket = null;
        }
    }
}
