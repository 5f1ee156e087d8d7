namespace EtcdNet.Api.V2.Auth;

/// <summary>A failed auth request. The message is sent to the client.</summary>
internal sealed class V2AuthException(int status, string message) : Exception(message)
{
    /// <summary>The HTTP status of the response.</summary>
    public int Status { get; } = status;
}
