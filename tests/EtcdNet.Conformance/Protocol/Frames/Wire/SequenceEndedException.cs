namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>The server has ended the connection or the watch, or no longer serves ordinary calls on it.</summary>
internal sealed class SequenceEndedException(string reason) : Exception(reason)
{
    public const string Silence = "no answer";
}
