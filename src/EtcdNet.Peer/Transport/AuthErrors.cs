using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Peer.Transport;

/// <summary>The errors with which a leader rejects the user of a forwarded request.</summary>
internal static class AuthErrors
{
    private static readonly EtcdError[] s_all =
    [
        EtcdError.UserEmpty, EtcdError.InvalidAuthToken, EtcdError.UserNotFound, EtcdError.PermissionDenied,
        EtcdError.AuthOldRevision,
    ];

    /// <summary>Returns the error that has this message, or null.</summary>
    public static EtcdError? Find(string message) => Array.Find(s_all, error => error.Message == message);
}
