using System.Text;
using Google.Protobuf;

namespace EtcdNet.Conformance.Differential.Sessions;

/// <summary>
/// A sequence of related requests from one client. The sessions of different clients are interleaved step by step.
/// </summary>
internal abstract class Session(World world, int client) : IDisposable
{
    /// <summary>The pair of servers.</summary>
    protected World World { get; } = world;

    /// <summary>The index of the client.</summary>
    protected int Client { get; } = client;

    /// <summary>The random number generator that all sessions share.</summary>
    protected Random Random => World.Random;

    /// <summary>
    /// The oldest revision that the servers may still read for this session. Compactions must stay below it.
    /// </summary>
    public virtual long OldestRead => long.MaxValue;

    /// <summary>Whether this session has put the servers into a state in which other sessions cannot finish.</summary>
    public virtual bool IsHolding => false;

    /// <summary>Runs before the first step.</summary>
    public virtual Task StartAsync() => Task.CompletedTask;

    /// <summary>Sends the next request, or a few related requests.</summary>
    public abstract Task StepAsync();

    /// <summary>Awaits and compares the effects of a new store revision.</summary>
    public virtual Task MovedAsync() => Task.CompletedTask;

    /// <summary>Prepares for an upcoming compaction.</summary>
    public virtual Task CompactingAsync(long revision) => Task.CompletedTask;

    /// <summary>Cleans up after the last step.</summary>
    public virtual Task EndAsync() => Task.CompletedTask;

    /// <inheritdoc/>
    public virtual void Dispose() => GC.SuppressFinalize(this);

    /// <summary>Sends a unary call to both servers.</summary>
    protected Task<Outcome> CallAsync(string rpc, IMessage request, IReadOnlyDictionary<string, string>? headers = null) =>
        World.CallAsync(Client, rpc, request, headers);

    /// <summary>Picks one of the choices at random.</summary>
    protected T OneOf<T>(params ReadOnlySpan<T> choices) => choices[Random.Next(choices.Length)];

    /// <summary>Encodes a string as Latin-1.</summary>
    protected static ByteString Bytes(string text) => ByteString.CopyFrom(text, Encoding.Latin1);
}
