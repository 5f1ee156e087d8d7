namespace EtcdNet.Hosting.Discovery;

/// <summary>A member's entry at the discovery service.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The peer URLs as <c>name=URL,…</c>.</param>
/// <param name="CreateRevision">The revision of the first registration, which orders the members.</param>
/// <param name="ModRevision">The revision of the latest registration.</param>
internal sealed record Registration(string Key, string Value, long CreateRevision, long ModRevision)
{
    /// <summary>The names in <see cref="Value"/>. There is only one unless the value was written manually.</summary>
    public IEnumerable<string> Names => Value.Split(',').Select(static part => part.Split('=')[0].Trim()).Distinct(StringComparer.Ordinal);

    /// <inheritdoc/>
    public override string ToString() => $"{Key[(Key.LastIndexOf('/') + 1)..]} ({Value})";
}
