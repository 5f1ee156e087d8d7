namespace EtcdNet.Api.Gateway;

/// <summary>How a protocol carries a response body whose length is not known in advance.</summary>
internal enum BodyFraming
{
    /// <summary>HTTP/1.0: the body ends with the connection, so an aborted body looks complete.</summary>
    None,

    /// <summary>HTTP/1.1 chunks and WebSocket frames, whose boundaries some clients see.</summary>
    Chunks,

    /// <summary>HTTP/2 frames, whose boundaries no client sees.</summary>
    Frames,
}
