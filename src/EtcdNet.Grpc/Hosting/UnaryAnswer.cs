using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Grpc.Hosting;

/// <summary>The end of a unary call: its message, its status, and a word to the observer.</summary>
internal static class UnaryAnswer
{
    /// <summary>Ends a call that runs without the package with what its handler has given or thrown.</summary>
    /// <param name="call">Which one.</param>
    /// <param name="answer">Completed.</param>
    public static void Finish<TResponse>(GrpcCall call, ConfiguredValueTaskAwaitable<TResponse?>.ConfiguredValueTaskAwaiter answer)
        where TResponse : class, IMessage
    {
        try
        {
            TResponse? message = answer.GetResult();
            Check(call, message);
            if (message is null)
                call.Complete(Status.DefaultSuccess);
            else
                Send(call, message);
        }
        catch (Exception error)
        {
            Fail(call, error);
            return;
        }
        call.End();
    }

    /// <summary>Ends such a call with an error.</summary>
    public static void Fail(GrpcCall call, Exception error)
    {
        try
        {
            call.Stream?.Response.DropUnstarted();
            call.Complete(call.Failed(error).Status);
        }
        finally
        {
            call.End();
        }
    }

    /// <summary>Notes what the handler has given: a message to be sent, or null when it has done that itself.</summary>
    public static void Check(GrpcCall call, IMessage? answer)
    {
        call.Answer = answer;
        if (answer is null && (!call.HasOutput || call.IsTorn))
            throw new InvalidOperationException($"the handler of {call.Method.Path} gave no response");
    }

    private static void Send(GrpcCall call, IMessage message)
    {
        PipeWriter output = call.Stream?.Response ?? call.Http.Response.BodyWriter;
        call.Succeed(output, call.Method.WriteAnswer(output, message));
    }
}
