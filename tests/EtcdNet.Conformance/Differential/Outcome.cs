using EtcdNet.Conformance.Semantics;
using EtcdNet.Protocol;
using Google.Protobuf;

namespace EtcdNet.Conformance.Differential;

/// <summary>The result of a call: a response, or an error status and message.</summary>
/// <param name="Status">The gRPC status.</param>
/// <param name="Message">The error message, or empty on success.</param>
/// <param name="Answer">The response, or null if the call failed.</param>
internal sealed record Outcome(GrpcStatus Status, string Message, IMessage? Answer)
{
    private const int ShownMax = 4000;

    /// <summary>Creates the outcome of a successful call.</summary>
    public static Outcome Of(IMessage answer) => new(GrpcStatus.OK, "", answer);

    /// <inheritdoc/>
    public override string ToString()
    {
        string text = Answer is null ? $"{(int)Status} {Message}" : ReadableJson.Format(Answer);
        return text.Length <= ShownMax ? text : $"{text[..ShownMax]}… ({text.Length} characters)";
    }
}
