namespace EtcdNet.Cluster.Tests.Load;

/// <summary>The set of endpoints that clients use, which can change while they run. Thread-safe.</summary>
internal sealed class Endpoints
{
    private volatile Uri[] _all;

    public Endpoints(IEnumerable<Uri> all) => _all = [.. all];

    /// <summary>Selects an endpoint round-robin.</summary>
    public Uri Choose(int turn)
    {
        Uri[] all = _all;
        return all[(turn & int.MaxValue) % all.Length];
    }

    /// <summary>Replaces the endpoints.</summary>
    public void Set(IEnumerable<Uri> all) => _all = [.. all];
}
