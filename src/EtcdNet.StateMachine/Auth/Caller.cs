namespace EtcdNet.StateMachine.Auth;

/// <summary>The identity behind a request, as carried in etcd's RequestHeader.</summary>
/// <param name="Name">The user name; empty if anonymous.</param>
/// <param name="Revision">The auth revision at which the user was authenticated; 0 if anonymous.</param>
public readonly record struct Caller(string Name, ulong Revision)
{
    /// <summary>The anonymous caller.</summary>
    public static Caller Anonymous => new("", 0);

    /// <summary>True if the caller is anonymous.</summary>
    public bool IsAnonymous => Name.Length == 0 && Revision == 0;
}
