namespace EtcdNet.Api.Gateway;

/// <summary>How a protocol carries a response body whose length is not known in advance.</summary>
internal enum BodyFraming
{
    /// <summary>HTTP/1.0: the body ends with the connection, so an aborted body looks complete.</summary>
    None,

    /// <summary>HTTP/1.1: the body is sent in chunks, whose boundaries some clients see.</summary>
    Chunks,

    /// <summary>HTTP/2 and WebSocket: the body is sent in frames, whose boundaries have no meaning.</summary>
    Frames,
}
