namespace EtcdNet.Client;

/// <summary>What has happened to a key.</summary>
public enum ChangeKind
{
    /// <summary>The key was created or overwritten.</summary>
    Put,

    /// <summary>The key was deleted, or its lease has ended.</summary>
    Delete,
}
