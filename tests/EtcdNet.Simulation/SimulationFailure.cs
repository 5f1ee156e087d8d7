namespace EtcdNet.Simulation;

/// <summary>Thrown when an invariant is violated or a member hits an unexpected error.</summary>
internal sealed class SimulationFailure(string what) : Exception(what);
