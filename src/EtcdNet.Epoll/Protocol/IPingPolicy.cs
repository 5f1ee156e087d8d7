namespace EtcdNet.Epoll.Protocol;

/// <summary>Decides how often the client of one connection may send PING frames.</summary>
public interface IPingPolicy
{
    /// <summary>Records that the server sent a HEADERS or DATA frame. Called on any thread.</summary>
    void OnResponseSent();

    /// <summary>Records a PING frame.</summary>
    /// <returns>Null to accept it, or the debug data of the GOAWAY frame that closes the connection.</returns>
    string? OnPing();
}
