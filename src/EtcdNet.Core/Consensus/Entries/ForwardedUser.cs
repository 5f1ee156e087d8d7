namespace EtcdNet.Core.Consensus.Entries;

/// <summary>The user for whom a follower forwards a request. Both values are null without authentication.</summary>
/// <param name="Token">The user's token; null if the user has none.</param>
/// <param name="Name">The name that the follower authenticated; null if it is not known or not verified.</param>
public readonly record struct ForwardedUser(string? Token, string? Name);
