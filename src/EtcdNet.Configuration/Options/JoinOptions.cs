namespace EtcdNet.Configuration.Options;

/// <summary>The settings of automatic joining.</summary>
/// <param name="Urls">The sorted peer URLs of <c>--etcdnet-join</c>.</param>
/// <param name="TokenFile">The file with the shared secret; empty if peer certificates are used instead.</param>
public sealed record JoinOptions(IReadOnlyList<EtcdUrl> Urls, string TokenFile);
