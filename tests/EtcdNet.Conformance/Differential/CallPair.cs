using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Differential;

/// <summary>One call in flight to both servers.</summary>
internal sealed class CallPair : IDisposable
{
    private readonly CancellationTokenSource _cancel = new();

    internal CallPair(string rpc, IMessage request, IReadOnlyDictionary<string, string> headers, Func<CancellationToken, Task<GrpcReply<byte[]>>[]> start) =>
        (Rpc, Request, Headers, Replies) = (rpc, request, headers, start(_cancel.Token));

    /// <summary>The short name of the RPC.</summary>
    public string Rpc { get; }

    /// <summary>The request.</summary>
    public IMessage Request { get; }

    /// <summary>The extra headers sent with the call.</summary>
    public IReadOnlyDictionary<string, string> Headers { get; }

    /// <summary>The responses of the oracle and the tested server, in that order.</summary>
    public Task<GrpcReply<byte[]>>[] Replies { get; }

    /// <summary>Whether both servers have responded.</summary>
    public bool IsDone => Replies.All(static reply => reply.IsCompleted);

    /// <summary>Cancels the call on both servers and ignores any late response.</summary>
    public async Task CancelAsync()
    {
        await _cancel.CancelAsync();
        await Task.WhenAll(Replies.Select(static reply => reply.ContinueWith(static done => done.Exception, TaskScheduler.Default)));
    }

    /// <inheritdoc/>
    public void Dispose() => _cancel.Dispose();
}
