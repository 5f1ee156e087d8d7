using System.Net;

namespace EtcdNet.Transport;

/// <summary>A client's violation of HTTP/2 or of its limits, for which the host has ended a call or more.</summary>
/// <param name="Client">The client's address.</param>
/// <param name="Reason">A short description in printable ASCII, which contains no header value.</param>
/// <param name="ClosesConnection">Whether the connection was closed. Otherwise one stream was reset.</param>
public readonly record struct ProtocolError(EndPoint? Client, string Reason, bool ClosesConnection);
