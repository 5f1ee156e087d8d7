namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>A client with its certificate chain, and the certificates that the server trusts for it.</summary>
/// <param name="Description">What is special about this case.</param>
/// <param name="Trusted">PEM blocks for the server's trusted CA file. Their names are unique to this case.</param>
/// <param name="Sent">The PEM blocks that the client sends, leaf first.</param>
/// <param name="Key">The client's key.</param>
internal sealed record PkiCase(
    string Description, IReadOnlyList<string> Trusted, IReadOnlyList<string> Sent, TestKey Key)
{
    /// <summary>The users that exist on the servers.</summary>
    public static readonly string[] Users = ["alice", "bob", "john.doe", "jürgen", "ops*&", "app_1", "Alice"];

    /// <summary>The users that the subject could be mistaken for. At least one, so that the client connects.</summary>
    public IReadOnlyList<string> Candidates { get; init; } = [Users[0]];

    public bool UsesTls12 { get; init; }

    /// <summary>A difference in docs/compatibility.md that lets EtcdNet reject this client although etcd admits it.</summary>
    public string? KnownDifference { get; init; }

    /// <summary>A difference in docs/compatibility.md that lets EtcdNet admit this client although etcd rejects it.</summary>
    public string? KnownLeniency { get; init; }
}
