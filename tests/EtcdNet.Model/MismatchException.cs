namespace EtcdNet.Model;

/// <summary>Thrown when the implementation and the reference model disagree.</summary>
public sealed class MismatchException(string message) : Exception(message)
{
    /// <summary>Throws if the condition is false.</summary>
    internal static void Unless(bool holds, Func<string> message)
    {
        if (!holds)
            throw new MismatchException(message());
    }
}
