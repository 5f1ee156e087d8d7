using System.Runtime.CompilerServices;
using EtcdNet.Grpc.Http2;
using Google.Protobuf;

namespace EtcdNet.Grpc.Hosting;

/// <summary>A unary call whose handler has yet to answer, in the place of a task and its state machine. Its stream uses it again for the next call of the method.</summary>
internal abstract class UnaryWait
{
    /// <summary>Finishes the call when the handler has answered, and then tells the stream (<see cref="Http2Stream.Processed(Exception?)"/>).</summary>
    public abstract void Begin();
}

/// <inheritdoc/>
internal sealed class UnaryWait<TResponse> : UnaryWait
    where TResponse : class, IMessage
{
    private readonly Http2Stream _stream;
    private readonly Action _answered;
    private ConfiguredValueTaskAwaitable<TResponse?>.ConfiguredValueTaskAwaiter _answer;
    private GrpcCall? _call;

    public UnaryWait(Http2Stream stream) => (_stream, _answered) = (stream, Answered);

    /// <summary>For the next call.</summary>
    public void Set(GrpcCall call, ValueTask<TResponse?> answering) => (_call, _answer) = (call, answering.ConfigureAwait(false).GetAwaiter());

    public override void Begin() => _answer.UnsafeOnCompleted(_answered);

    private void Answered()
    {
        (GrpcCall call, ConfiguredValueTaskAwaitable<TResponse?>.ConfiguredValueTaskAwaiter answer) = (_call!, _answer);
        (_call, _answer) = (null, default);
        _stream.Prefetch();
        Exception? error = null;
        try
        {
            UnaryAnswer.Finish(call, answer);
        }
        catch (Exception thrown)
        {
            error = thrown;
        }
        _stream.Processed(error);
    }
}
