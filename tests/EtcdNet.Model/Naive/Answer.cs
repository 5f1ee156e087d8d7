using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Model.Naive;

/// <summary>The outcome of a request. Both fields are null for a request that has no response.</summary>
/// <param name="Message">The response.</param>
/// <param name="Refusal">The error code and message.</param>
public readonly record struct Answer(IMessage? Message, string? Refusal)
{
    /// <summary>Runs a request and captures its response or error.</summary>
    public static Answer Of(Func<IMessage?> request)
    {
        try
        {
            return new Answer(request(), null);
        }
        catch (EtcdException refused)
        {
            return Of(refused);
        }
    }

    /// <summary>Creates the outcome of a rejected request.</summary>
    public static Answer Of(EtcdException refused) => new(null, $"{(int)refused.Code} {refused.Message}");

    /// <summary>Returns whether two outcomes are identical, byte for byte.</summary>
    public bool IsSameAs(Answer other)
    {
        if (Refusal != other.Refusal || Message is null != other.Message is null)
            return false;
        return Message is null || Message.ToByteArray().AsSpan().SequenceEqual(other.Message.ToByteArray());
    }

    /// <inheritdoc/>
    public override string ToString() =>
        Refusal is not null ? $"refused: {Refusal}" : Message is null ? "done" : Script.Text.Of(Message);
}
