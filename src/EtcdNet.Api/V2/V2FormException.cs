namespace EtcdNet.Api.V2;

/// <summary>
/// The parameters of a request are invalid. The message becomes the "cause" field of the error response.
/// </summary>
internal sealed class V2FormException(int code, string cause) : Exception(cause)
{
    /// <summary>etcd's error code.</summary>
    public int Code { get; } = code;
}
