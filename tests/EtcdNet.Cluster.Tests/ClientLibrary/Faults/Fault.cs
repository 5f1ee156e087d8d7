namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>What happens to one member.</summary>
internal enum Fault
{
    Kill,
    Freeze,

    /// <summary>Clients reach the member, but its peers do not.</summary>
    Partition,

    /// <summary>The member executes requests, but its responses are lost.</summary>
    Mute,
}
