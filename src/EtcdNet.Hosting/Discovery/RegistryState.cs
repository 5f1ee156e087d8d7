namespace EtcdNet.Hosting.Discovery;

/// <summary>The state of a new cluster at the discovery service, at one revision.</summary>
/// <param name="Size">The initial cluster size.</param>
/// <param name="Registrations">All registrations, oldest first. There may be more than the size.</param>
/// <param name="Revision">The revision of the store.</param>
internal sealed record RegistryState(int Size, IReadOnlyList<Registration> Registrations, long Revision)
{
    /// <summary>The initial members, which are the first to have registered.</summary>
    public IEnumerable<Registration> InitialMembers => Registrations.Take(Size);

    /// <summary>Whether all initial members have registered.</summary>
    public bool IsComplete => Registrations.Count >= Size;
}
