using System.Net.Security;

namespace EtcdNet.Peer.Transport;

/// <summary>A TLS connection that the code which validated its certificate can close later, from any thread.</summary>
/// <param name="inner">The connection, which this stream owns.</param>
/// <param name="remote">The address of the other side.</param>
/// <param name="abort">Ends the connection, so that its owner disposes it. It may already have ended.</param>
public sealed class AbortableSslStream(Stream inner, string remote, Action abort) : SslStream(inner)
{
    /// <summary>The address of the other side.</summary>
    public string Remote => remote;

    /// <summary>Called when the stream is disposed, possibly more than once.</summary>
    public Action<AbortableSslStream>? Disposed { get; set; }

    /// <summary>Ends the connection.</summary>
    public void Abort() => abort();

    /// <inheritdoc/>
    public override ValueTask DisposeAsync()
    {
        Disposed?.Invoke(this);
        return base.DisposeAsync();
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
            Disposed?.Invoke(this);
        base.Dispose(disposing);
    }
}
