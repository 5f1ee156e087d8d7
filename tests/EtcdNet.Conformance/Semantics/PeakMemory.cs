using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Semantics;

/// <summary>Measures how far a server's peak resident memory rises after this object is created.</summary>
internal sealed class PeakMemory(ServerProcess server)
{
    private const string Field = "VmHWM:";

    private readonly long _before = Read(server);

    /// <summary>Returns the rise in bytes.</summary>
    /// <remarks>Linux derives the peak from approximate counters, so a later reading can be slightly lower.</remarks>
    public long Growth() => Math.Max(Read(server), _before) - _before;

    private static long Read(ServerProcess server)
    {
        string line = File.ReadLines($"/proc/{server.Id}/status")
            .First(static line => line.StartsWith(Field, StringComparison.Ordinal));
        return long.Parse(line.AsSpan()[Field.Length..^"kB".Length], CultureInfo.InvariantCulture) << 10;
    }
}
