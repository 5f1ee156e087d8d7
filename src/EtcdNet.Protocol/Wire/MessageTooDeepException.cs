namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Thrown when a message exceeds its reader's nesting limit. Only transactions can be nested to any depth.
/// </summary>
public sealed class MessageTooDeepException() : IOException("the message is nested too deeply");
