namespace EtcdNet.Api.V2.Auth;

/// <summary>A stored role, or a request to create or change a role.</summary>
internal sealed record V2Role(
    string Name, V2Permissions Permissions, V2Permissions? Grant = null, V2Permissions? Revoke = null)
{
    /// <summary>The built-in root role, which is not stored.</summary>
    public static V2Role Root { get; } = new(V2Names.Root, V2Permissions.All);

    /// <summary>Returns whether the role permits an access to a key.</summary>
    public bool Allows(string key, bool write, bool recursive) =>
        Name == V2Names.Root || Permissions.Allows(key, write, recursive);
}
