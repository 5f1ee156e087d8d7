namespace EtcdNet.Api.V2.Auth;

/// <summary>The result of a permission check for a key.</summary>
internal enum V2KeyAccess
{
    /// <summary>The client has no access.</summary>
    Denied,

    /// <summary>
    /// The path is permitted only with its trailing slash, as <c>/app/</c> is by <c>/app/*</c>. The store ignores the
    /// slash, so the request must not reach a plain key <c>/app</c>.
    /// </summary>
    DirectoryOnly,

    /// <summary>The client has access.</summary>
    Granted,
}
