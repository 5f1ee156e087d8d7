using System.IO.Pipelines;

namespace EtcdNet.Tls;

/// <summary>Two pipes as one end of a connection.</summary>
internal sealed class Pipes(PipeReader input, PipeWriter output) : IDuplexPipe
{
    public PipeReader Input { get; } = input;

    public PipeWriter Output { get; } = output;
}
