namespace EtcdNet.Simulation.Tests.Replicas;

/// <summary>An invariant of a simulated cluster does not hold.</summary>
internal sealed class HistoryViolationException(string message, Exception? inner = null) : Exception(message, inner);
