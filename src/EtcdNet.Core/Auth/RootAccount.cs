namespace EtcdNet.Core.Auth;

/// <summary>
/// The root-role user that enables authentication (<c>ETCD_ROOT_USER</c>, <c>ETCD_ROOT_PASSWORD</c>). This is not a
/// record, because a record's <c>ToString</c> would print the password.
/// </summary>
public sealed class RootAccount(string name, string password)
{
    /// <summary>The user name.</summary>
    public string Name => name;

    /// <summary>The plain-text password.</summary>
    public string Password => password;

    /// <summary>The variable that supplied the password.</summary>
    public string Source { get; init; } = "ETCD_ROOT_PASSWORD";

    /// <summary>Whether a cluster with keys or users stays open (<c>ALLOW_NONE_AUTHENTICATION=yes</c>).</summary>
    public bool IsOptional { get; init; }
}
